/** The clients whose own tests run against Rollcall, and the tests that are left out. */

export interface Suite {
  /** The client and its version. */
  readonly name: string;
  /** Beside this file. */
  readonly folder: string;
  /** The option with the port of the protocol. */
  readonly listen: string;
  /** Programs that its tests start. */
  readonly uses?: readonly string[];
  /** For each reason, regular expressions for whole names of tests. */
  readonly leftOut: Readonly<Record<string, readonly string[]>>;
}

export const suites: readonly Suite[] = [
  {
    name: "kazoo 2.11.0",
    folder: "kazoo",
    listen: "zookeeper-listen",
    leftOut: {
      "members are changed with `rollcall member`": ["TestReconfig::.*"],
      "needs a server that makes its own certificates": ["TestSSLClient::.*"],
      "a member without a quorum does not answer clients that only read": ["test_read_only"],
      "hangs with ZooKeeper too, when two threads ask in another order than expected": ["test_rw_lock"],
      "connects to a fixed address, which may belong to another program": [
        "test_connection_timeout",
        "test_invalid_hostname",
      ],
    },
  },
  {
    name: "go-zookeeper 1.0.4",
    folder: "go-zookeeper",
    listen: "zookeeper-listen",
    leftOut: {
      "nodes with a TTL are not supported": ["TestIntegration_CreateTTL"],
      "members are changed with `rollcall member`": [
        "TestIntegration_IncrementalReconfig",
        "TestIntegration_Reconfig",
      ],
      "20,000 writes, one after the other, take minutes": ["TestIntegration_Children"],
      "connects to a fixed port, which may belong to another program": [
        "TestRequestFail",
        "TestIdempotentClose",
      ],
    },
  },
  {
    name: "python-etcd3 0.12.0",
    folder: "python-etcd3",
    listen: "etcd-listen",
    uses: ["etcdctl"],
    leftOut: {
      "Rollcall has no alarms": ["TestAlarms::.*"],
      "`rollcall backup` makes snapshots": ["test_snapshot"],
      "users are tokens: see `rollcall tokens`": ["test_user_pwd_auth"],
      "expects certain names of members": ["test_member_list"],
      "stops processes by their names": ["test_get_key_serializable", "test_get_prefix_serializable"],
    },
  },
  {
    name: "py-consul 1.9.0",
    folder: "py-consul",
    listen: "consul-listen",
    leftOut: {
      "access lists are not supported": ["test_acl_.*", "test_agent_token_.*"],
      "the service mesh and its configuration are not supported": [
        "test_agent_service_register_kind_proxy_locality",
        "test_agent_service_connect",
        "test_ca_.*",
        "test_catalog_gateway_services",
        "test_config_entry_.*",
        "test_discovery_chain_get",
        "test_intentions_.*",
      ],
      "for one agent or server: `rollcall member` does that": [
        "test_agent_force_leave_prune",
        "test_agent_leave",
        "test_agent_metrics",
        "test_agent_monitor_rejects_invalid_loglevel",
        "test_agent_reload",
        "test_autopilot_configuration",
        "test_keyring_without_encryption_errors",
        "test_raft_remove_peer_not_found",
        "test_raft_transfer_leader_no_other_peers",
        "test_usage",
      ],
      "without agents, nobody measures distances": ["test_coordinate", "test_coordinate_update"],
      "expects a single server": ["test_autopilot_health"],
      "`rollcall backup` makes snapshots": ["test_snapshot_.*"],
      "members run no scripts": ["test_agent_checks"],
      "its checks ask a fixed port, which may belong to another program": ["test_service_multi_check"],
    },
  },
  {
    name: "hashicorp/consul/api 1.35.0",
    folder: "go-consul",
    listen: "consul-listen",
    leftOut: {
      "access lists are not supported": [
        "TestAPI_ACL.*",
        "TestAPI_AgentUpdateToken",
        "TestAPI_AuthMethod_List",
        "TestAgent_ServiceRegisterOpts_Token",
      ],
      "the service mesh and its configuration are not supported": [
        "TestAPI_AgentConnect.*",
        "TestAPI_AgentServices_(SidecarService|ExternalConnectProxy)",
        "TestAPI_Catalog(Connect|GatewayServices).*",
        "TestAPI_Catalog(Node|NodeServiceList|ServiceUnmanagedProxy)",
        "TestAPI_ConfigEntr.*",
        "TestAPI_Connect.*",
        "TestAPI_DiscoveryChain_Get",
        "TestAPI_Health(Connect.*|Ingress)",
        "TestAPI_Internal_AssignServiceVirtualIP",
        "TestAPI_RawV2ExportedServices",
        "TestAgentService_(ExposeChecks|Register_.*)",
      ],
      "other data centers and prepared queries are not supported": [
        "TestAPI_AgentMembersOpts",
        "TestAPI_Peering.*",
        "TestAPI_PreparedQuery.*",
      ],
      "for one agent or server: `rollcall member` does that": [
        "TestAPI_Agent(ForceLeave.*|Join|Leave|Metrics|Monitor.*|Reload.*)",
        "TestAPI_Debug.*",
        "TestAPI_OperatorAutopilot.*",
        "TestAPI_OperatorKeyringInstallListPutRemove",
        "TestAPI_OperatorRaft(LeaderTransfer|RemovePeer.*)",
        "TestAPI_OperatorUsage",
      ],
      "expects a single server": ["TestAPI_OperatorRaftGetConfiguration"],
      "sets the name or the metadata of the agent": [
        "TestAPI_CatalogNodes_MetaFilter",
        "TestAPI_CatalogServices_(FilterExpr_NodeMeta|NodeMetaFilter)",
        "TestAPI_HealthChecks",
        "TestAPI_Health(Checks|State)_NodeMetaFilter",
      ],
      "without agents, nobody measures distances": ["TestAPI_Coordinate(Datacenters|Update)"],
      "`rollcall backup` makes snapshots": ["TestAPI_Snapshot.*"],
      "members run no scripts": ["TestAPI_Agent(ScriptCheck|Checks_Docker)"],
      "transactions change only keys": ["TestAPI_ClientTxn", "TestAPI_ClientTxnWrite"],
      "an instance has one port, so `Ports` is refused": ["TestAPI_AgentServices_MultiPort"],
      "members answer from memory, without a cache": ["TestAPI_CatalogServiceCached"],
      "expects the hash that Consul computes for a service": ["TestAPI_AgentService"],
      "needs certificates that the module does not have": [
        "TestAPI_ClientTLSOptions",
        "TestAPI_SetupTLSConfig",
      ],
    },
  },
];
