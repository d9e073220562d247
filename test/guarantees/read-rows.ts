/** The rows of the matrix that hold for every route that reads. `reads.test.ts` runs them. */

import { unknownStaleMs } from "../../src/serving/member.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import type { Reply } from "./every-read.ts";
import type { Refusal } from "./refusal.ts";
import type { Side, World } from "./world.ts";

/** One route. */
export interface Asked {
  readonly name: string;
  /** What the leader tells a token that may read the data. */
  readonly right: Reply;
  /** By default with that token. */
  at(side: Side<LocalMember>, token?: string): Promise<Reply & { readonly refusal: Refusal | null }>;
}

interface ReadRow {
  readonly sentence: string;
  /** The leader has the sample data. The follower has just started, and has nothing. */
  holds(read: Asked, world: World): Promise<boolean>;
  /** The routes for which it does not hold, by reason. */
  readonly exceptions: Readonly<Record<string, readonly string[]>>;
}

export type ReadGuarantee =
  | "routesAtStart"
  | "routesFromDisk"
  | "routesWithoutMajority"
  | "routesOfTeams"
  | "routesOfNamespaces";

const ofZooKeeper = (names: string): readonly string[] => names.split(" ").map((name) => `zookeeper ${name}`);

/** The routes that these rows leave out, by reason. A name without a path stands for a whole gateway. */
export const notAsked: Readonly<Record<string, readonly string[]>> = {
  "it has no route table, and the other rows read through its driver": ["dns", "mdns", "xds"],
  "it tells only about the caller or its session": [
    "native /v1/whoami",
    ...ofZooKeeper("whoAmI getEphemerals checkWatches"),
  ],
  "it begins or ends the caller's own login": [
    ...["login", "logout", "sign-in"].map((path) => `native POST /v1/${path}`),
    ...["login", "logout"].map((path) => `consul POST /v1/acl/${path}`),
  ],
  "it is the whole state, for operators of the cluster": ["native /v1/cluster/backup"],
  "it sends nothing until there is something to show, so there is no response to judge": [
    "etcd /v3/watch",
    "etcd /v3/election/observe",
    ...ofZooKeeper("addWatch setWatches setWatches2"),
  ],
  "it is a batch of getData and getChildren": ofZooKeeper("multiRead"),
  "it writes, or is part of a write": ofZooKeeper(
    "create create2 createContainer delete setData setAcl check multi",
  ),
  "it writes, with one of two rights, and its response has no body": ["/eureka", "/eureka/v2"].flatMap(
    (root) => ["PUT", "DELETE"].map((method) => `eureka ${method} ${root}/apps/{app}/{id}/status`),
  ),
  "it writes, with one of several rights, and its response has no body": ["consul PUT /v1/agent/maintenance"],
  "its response has no data": ofZooKeeper("auth sasl ping sync removeWatches closeSession"),
};

const listenersByAddress = ["nacos /nacos/v1/cs/listener", "nacos /nacos/v3/admin/cs/listener"];

const ofMesh = [
  "consul /v1/catalog/connect/{service*}",
  "consul /v1/catalog/gateway-services/{service*}",
  "consul /v1/health/connect/{service*}",
  "consul /v1/health/ingress/{service*}",
];

/** Their responses have no names or values, or are always empty. So only the rows about statuses can fail for them. */
export const showNoSample: readonly string[] = [
  ...ofMesh,
  "consul /v1/agent/rights",
  "etcd /v3/kv/lease/timetolive",
  "etcd /v3/lease/timetolive",
  "etcd /v3/maintenance/hash",
  "etcd /v3/maintenance/hashkv",
  "nacos /nacos/v1/cs/history/configs",
  "nacos /nacos/v2/console/namespace",
  "nacos /nacos/v2/cs/history/configs",
  "nacos /nacos/v3/admin/core/namespace",
  "nacos /nacos/v3/admin/core/namespace/check",
  "nacos /nacos/v3/admin/cs/config/export",
  "nacos /nacos/v3/admin/cs/config/list",
  "nacos /nacos/v3/admin/cs/history/configs",
  "nacos ConfigBatchListenRequest",
  "native /v1/services/{service}/instances/{id}/drain",
  "native /v1/services/{service}/leases",
  "native /v1/services/{service}/settings",
  "nacos POST /nacos/v1/cs/configs/listener",
  // The sample has no listeners. protocols/nacos/listeners/listeners.test.ts checks who may see them.
  "native /v1/configurations/{group}/{dataId}/listeners",
  "nacos /nacos/v1/cs/configs/listener",
  "nacos /nacos/v3/admin/cs/config/listener",
  ...listenersByAddress,
  ...ofZooKeeper("exists getAcl getAllChildrenNumber"),
];

const waitsWhileEmpty = { "it waits until the service has instances": ["discovery /discovery/polls"] };

const needMajority = {
  "keys and configurations are read linearizably, unless the request says `consistency=local`": [
    "native /v1/configurations",
    "native /v1/configurations/export",
    "native /v1/configurations/{group}/{dataId}",
    "native /v1/configurations/{group}/{dataId}/listeners",
    "native /v1/keys/{store}",
    "native /v1/keys/{store}/export",
    "native /v1/keys/{store}/value",
  ],
  "every read needs a session, which only a majority can grant": ofZooKeeper(
    "exists getData getChildren getChildren2 getAcl getAllChildrenNumber",
  ),
  "a transaction needs a leader, also if it only reads": ["consul PUT /v1/txn"],
  "as in etcd, it needs a leader": [
    "etcd /v3/election/leader",
    "etcd /v3/kv/lease/leases",
    "etcd /v3/kv/lease/timetolive",
    "etcd /v3/lease/leases",
    "etcd /v3/lease/timetolive",
  ],
  "a hash is for comparing members, so it needs the newest state": [
    "etcd /v3/maintenance/hash",
    "etcd /v3/maintenance/hashkv",
  ],
};

export const readRows: Readonly<Record<ReadGuarantee, ReadRow>> = {
  routesAtStart: {
    sentence: 'a starting member never answers "there is none"',
    holds: async (read, { follower }) => (await read.at(follower)).refusal === "unavailable",
    exceptions: {
      ...waitsWhileEmpty,
      "it asks the members, and names those that are silent": [
        "native /v1/clients",
        "native /v1/services/{service}/consumers",
      ],
      "it tells only about the caller's token, which is in the token file": ["consul /v1/acl/token/self"],
      "it says only what to read again": [
        "nacos ConfigBatchListenRequest",
        "nacos POST /nacos/v1/cs/configs/listener",
      ],
    },
  },

  routesFromDisk: {
    sentence: "a starting member serves the data that it has",
    holds: async (read, { leader, follower }) => {
      follower.member.catchUp(leader.member);
      follower.member.stale = unknownStaleMs;
      const { status, showsData } = await read.at(follower);
      return status === 200 && showsData === read.right.showsData;
    },
    exceptions: {
      ...needMajority,
      "listeners are not on disk, so its list is empty": listenersByAddress,
      "its list is always empty": ofMesh,
      "DNS cannot report an unknown age, so the agent gives its last answer": ["consul /dns-query"],
      "an agent would replace the grants that it remembers with older ones": ["consul /v1/agent/rights"],
    },
  },

  routesWithoutMajority: {
    sentence: "reads go on when no member has a majority",
    holds: async (read, { leader, follower }) => {
      follower.member.catchUp(leader.member);
      follower.member.stale = 600_000;
      const { status, showsData } = await read.at(follower);
      return status === 200 && showsData === read.right.showsData;
    },
    exceptions: {
      "it asks the members, and names those that are silent": [
        "native /v1/clients",
        "native /v1/services/{service}/consumers",
      ],
      ...needMajority,
    },
  },

  routesOfTeams: {
    sentence: "a token for other names sees none of the data",
    holds: async (read, { leader }) => !(await read.at(leader, "other-team")).showsData,
    exceptions: { "only its owner is told the random id of a session": ["consul /v1/session/info/{id}"] },
  },

  routesOfNamespaces: {
    sentence: "a token for another namespace sees none of the data",
    holds: async (read, { leader }) => !(await read.at(leader, "other-namespace")).showsData,
    exceptions: waitsWhileEmpty,
  },
};
