/** `agent validate` refuses what the start or the members would refuse. */

import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { validate } from "../../src/agent/validate.ts";
import { folderWith } from "./folder.ts";

const check = (settings: object, server: string[] = []) =>
  validate({ paths: [folderWith({ "a.json": settings })], server });

test.for<[string, object]>([
  ["The CA file", { ca_file: `${import.meta.dirname}/missing.pem` }],
  ["a part of the path is a file", { data_dir: `${import.meta.filename}/data` }],
  ["this machine does not have this address", { client_addr: "203.0.113.77" }],
  ["the same port", { ports: { http: 8600 } }],
  ["The name of the node", { node_name: ".." }],
  ["In node_meta", { node_meta: { "rollcall.a": "b" } }],
])("settings that cannot work are refused: %s", async ([message, settings]) => {
  await expect(check(settings)).rejects.toThrow(message);
});

test("a new data folder and Consul's own domain are fine, and nothing is created", async () => {
  const folder = folderWith();
  expect(await check({ data_dir: `${folder}/a/b`, domain: "consul" })).not.toContain("despite");
  expect(readdirSync(folder)).toEqual([]);
});

test("a CA file beside a member without TLS is refused", async () => {
  await expect(check({ ca_file: "ca.pem" }, ["http://127.0.0.1:1"])).rejects.toThrow("without TLS");
});

test.for<[string, object]>([
  ["node_name", { node_nmae: "a" }],
  ["advertise_addr", { advertise_adr: "10.0.0.1" }],
  ["data_dir", { "data-dir": "a" }],
  ["ports", { prots: { http: 1 } }],
  ["acl.tokens", { acl: { token: { default: "a" } } }],
  ["acl.tokens.agent", { acl: { tokens: { agnet: "a" } } }],
  ["tls.defaults.ca_file", { tls: { defaults: { cafile: "a" } } }],
  ["http_config.block_endpoints", { http_config: { block_endpoint: ["/v1/kv"] } }],
])("a near miss of %s is refused", async ([meant, settings]) => {
  await expect(check(settings)).rejects.toThrow(new RegExp(`a.json:1: .* did you mean "${meant}"`));
});

/** Present and former settings of Consul that the agent ignores, by their block. */
const ofConsul = {
  "": `acl_agent_master_token acl_datacenter acl_enable_key_list_policy acl_enforce_version_8 acl_master_token
    acl_replication_token acl_ttl advertise_addrs advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan
    advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 advertise_reconnect_timeout audit autopilot bootstrap
    bootstrap_expect cache cert_file check_output_max_size check_update_interval cloud config_entries
    default_intention_policy default_query_time disable_anonymous_signature disable_coordinates disable_host_node_id
    disable_http_unprintable_char_filter disable_keyring_file disable_remote_exec disable_update_check
    discovery_max_stale enable_acl_replication enable_central_service_config enable_debug enable_syslog
    encrypt_verify_incoming encrypt_verify_outgoing experiments gossip_lan gossip_wan key_file leave_on_terminate
    license_path limits locality log_file log_json log_level log_rotate_bytes log_rotate_duration log_rotate_max_files
    max_query_time node_id non_voting_server partition peering performance pid_file primary_datacenter
    primary_gateways primary_gateways_interval protocol raft_boltdb raft_logstore raft_protocol raft_snapshot_interval
    raft_snapshot_threshold raft_trailing_logs read_replica reconnect_timeout reconnect_timeout_wan recursor
    rejoin_after_leave reporting retry_interval retry_interval_wan retry_join retry_join_wan retry_max retry_max_wan rpc
    segment segments serf_lan serf_lan_allowed_cidrs serf_wan serf_wan_allowed_cidrs server_name
    server_rejoin_age_max session_ttl_min skip_leave_on_interrupt snapshot_agent start_join start_join_wan
    syslog_facility tagged_addresses telemetry tls_prefer_server_cipher_suites translate_wan_addrs ui ui_config
    ui_content_path ui_dir unix_sockets use_streaming_backend verify_incoming verify_incoming_https
    verify_incoming_rpc version xds`,
  "acl.":
    "enabled enable_key_list_policy enable_token_persistence enable_token_replication policy_ttl role_ttl token_ttl",
  "acl.tokens.": "agent_master agent_recovery initial_management managed_service_provider master replication",
  "addresses.": "grpc grpc_tls https rpc",
  "auto_config.": "authorization dns_sans intro_token intro_token_file ip_sans server_addresses",
  "auto_encrypt.": "allow_tls dns_san ip_san",
  "http_config.": "max_header_bytes response_headers use_cache",
  "ports.": `expose_max_port expose_min_port grpc grpc_tls proxy_max_port proxy_min_port rpc serf_lan serf_wan server
    sidecar_max_port sidecar_min_port`,
  "tls.": "grpc https",
  "tls.defaults.": "cert_file key_file verify_incoming",
  "tls.internal_rpc.": "cert_file key_file verify_incoming",
};

test("no setting of Consul counts as a near miss", async () => {
  const paths = Object.entries(ofConsul).flatMap(([block, names]) =>
    names.split(/\s+/).map((name) => block + name),
  );
  const report = await check(Object.fromEntries(paths.map((path) => [path, 1])));
  expect(report).toContain(`These settings are ignored: ${paths.toSorted().join(", ")}`);
});

test("a node may have 63 checks, and no more", async () => {
  const checks = Array.from({ length: 64 }, (_, i) => ({ name: `c${i}`, ttl: "1s" }));
  expect(await check({ checks: checks.slice(1) })).toContain("63 checks");
  await expect(check({ checks })).rejects.toThrow("a node may have at most 63 checks");
});
