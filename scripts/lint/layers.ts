/**
 * The import table: which folder of src/ may import which. `plugin.ts` enforces it, and `test/fixtures/lint/`
 * holds what must be reported. A file belongs to the longest name that its path begins with. An import of
 * "state" allows every folder in it.
 */

export type Layer = {
  /** What it may import besides itself: folders or files below src/, or "everything". */
  readonly imports: readonly string[] | "everything";
  /** Which modules from outside the repository it may import; a list names packages. */
  readonly outside: "nothing" | "node only" | "node and packages" | readonly string[];
};

const anything = "node and packages";
/** Without `api/schemas.ts`, so that programs other than the server do not load zod. */
const apiWithoutSchemas = ["api/types.ts", "api/configurations.ts", "api/key-stores.ts", "api/diagnosis"];
const consoleImports = ["client", ...apiWithoutSchemas, "base/lib"];
const consolePackages = [
  "preact",
  "preact/hooks",
  "@tanstack/preact-query",
  "@noble/hashes/sha2.js",
  "@noble/hashes/utils.js",
  "diff",
  "virtual:manual",
  "@codemirror/commands",
  "@codemirror/lang-json",
  "@codemirror/lang-yaml",
  "@codemirror/language",
  "@codemirror/lint",
  "@codemirror/state",
  "@codemirror/view",
  "@lezer/highlight",
  "jsonc-parser",
  "yaml",
];

/** A folder of state/ and its part of state/legacy/ may import each other, and the same other folders. */
function stateLayers(
  folder: string,
  imports: readonly string[],
  outside: Layer["outside"] = "nothing",
): Record<string, Layer> {
  const [current, legacy] = [`state/${folder}`, `state/legacy/${folder}`];
  return {
    [current]: { imports: [legacy, ...imports], outside },
    [legacy]: { imports: [current, ...imports], outside: "nothing" },
  };
}

/** From the top to the bottom. */
export const layers: Readonly<Record<string, Layer>> = {
  "main.ts": { imports: "everything", outside: anything },
  member: { imports: "everything", outside: anything },
  // Without `member/probes` and `cluster/transport`, which open connections.
  "member/from-backup": {
    imports: ["protocols/native", "serving", "cluster/replica", "cluster/storage", "state", "api", "base"],
    outside: "nothing",
  },
  "member/probes": {
    imports: ["serving", "cluster/replica", "cluster/runtime", "state", "base/net", "base/lib"],
    outside: anything,
  },

  // Without `cluster/replica`: a protocol reaches the member only through the checks in `serving`.
  "protocols/native": {
    imports: ["protocols", "serving", "cluster/runtime", "state", "api", "base"],
    outside: anything,
  },
  // Links use these translations too.
  "protocols/consul/translation/copies.ts": {
    imports: ["protocols", "serving", "state", "base/lib"],
    outside: ["zod"],
  },
  "protocols/eureka/copies.ts": { imports: ["protocols", "state"], outside: "nothing" },
  "protocols/nacos/naming/instances.ts": {
    imports: ["protocols", "serving", "state", "base/lib"],
    outside: ["zod"],
  },
  "protocols/nacos/names.ts": { imports: ["serving", "state", "base/lib"], outside: "nothing" },
  protocols: {
    imports: ["protocols/nacos", "serving", "cluster/runtime", "state", "api", "base"],
    outside: anything,
  },

  "serving/listeners": {
    imports: ["serving", "state", "api", "base/net", "base/text", "base/lib"],
    outside: anything,
  },
  "serving/logins": {
    imports: ["serving", "state", "api", "base/net", "base/text", "base/lib"],
    outside: anything,
  },
  "serving/metrics": { imports: ["api", "base/observability", "base/lib"], outside: anything },
  "serving/prober": {
    imports: ["serving/listeners/grpc", "cluster/runtime", "state", "base/net", "base/lib"],
    outside: anything,
  },
  serving: {
    imports: [
      "serving/metrics",
      "cluster/replica",
      "cluster/runtime",
      "state",
      "api",
      "base/observability",
      "base/net/networks.ts",
      "base/text",
      "base/lib",
    ],
    outside: anything,
  },

  "cluster/transport": {
    imports: [
      "cluster/replica",
      "cluster/raft",
      "cluster/runtime",
      "state/machine",
      "state/registry",
      "state/common",
      "base/net",
      "base/observability",
      "base/lib",
    ],
    outside: anything,
  },
  "cluster/storage": {
    imports: [
      "cluster/replica",
      "cluster/raft",
      "cluster/runtime",
      "state/machine",
      "state/registry",
      "state/common",
      "base/lib",
    ],
    outside: anything,
  },
  "cluster/runtime": {
    imports: ["cluster/replica", "api/diagnosis", "base/observability", "base/lib"],
    outside: anything,
  },
  "cluster/replica": {
    imports: [
      "cluster/raft",
      "state/machine",
      "state/administration",
      "state/registry",
      "state/common",
      "api/types.ts",
      "api/diagnosis",
      "base/observability",
      "base/lib",
    ],
    outside: anything,
  },
  "cluster/raft": { imports: ["base/lib"], outside: "nothing" },

  ...stateLayers("machine", ["state", "base/lib"]),
  ...stateLayers("administration", ["state/keyspace", "state/registry", "state/common", "base/lib"]),
  ...stateLayers("keyspace", ["state/registry", "state/common", "base/lib"]),
  ...stateLayers("registry", ["state/common", "base/lib"]),
  // For crc32, which is a pure function.
  ...stateLayers("common", ["base/lib"], ["node:zlib"]),

  "api/schemas.ts": { imports: ["api/diagnosis", "base/lib"], outside: ["zod"] },
  "api/types.ts": { imports: ["api/schemas.ts"], outside: ["zod"] },
  "api/configurations.ts": { imports: [], outside: "nothing" },
  "api/key-stores.ts": { imports: [], outside: "nothing" },
  "api/key-text.ts": { imports: [], outside: "node only" },
  "api/diagnosis": { imports: ["api/types.ts", "base/lib"], outside: "nothing" },

  "base/observability": { imports: ["base/lib"], outside: anything },
  "base/config": { imports: ["base/net/networks.ts", "base/text", "base/lib"], outside: anything },
  "base/net/networks.ts": { imports: [], outside: anything },
  "base/net": { imports: ["base/net/networks.ts", "base/lib"], outside: anything },
  "base/text": { imports: [], outside: anything },
  "base/lib": { imports: [], outside: ["msgpackr/pack"] },

  client: { imports: ["base/lib"], outside: "node only" },
  proxy: {
    imports: ["client", "base/net/from-browser.ts", "base/net/unreadable-http.ts", "base/lib"],
    outside: anything,
  },
  links: {
    imports: [
      "client",
      "protocols/nacos/naming/instances.ts",
      "protocols/nacos/names.ts",
      "protocols/consul/translation/copies.ts",
      "protocols/eureka/copies.ts",
      ...apiWithoutSchemas,
      "base/observability",
      "base/lib",
    ],
    outside: anything,
  },
  // It runs on every machine, so it imports single files, none of which loads the member or zod.
  agent: {
    imports: [
      "client/provider/own-address.ts",
      "protocols/consul/agent-api/worst-status.ts",
      "protocols/consul/translation/check-definitions.ts",
      "protocols/consul/translation/definition-fields.ts",
      "protocols/consul/filter",
      "protocols/consul/go-formats/values.ts",
      "protocols/consul/members/self-description.ts",
      "serving/input/invalid.ts",
      "serving/input/json.ts",
      "serving/input/json-scan.ts",
      "serving/listeners/http/browsers.ts",
      "serving/prober",
      "serving/access/rights.ts",
      "cluster/runtime/node-runtime.ts",
      "cluster/runtime/wake-ups.ts",
      "state/registry",
      "base",
    ],
    outside: anything,
  },
  cli: {
    imports: [
      "main.ts",
      "member/from-backup",
      "api/key-text.ts",
      "client",
      "links",
      "proxy",
      "agent",
      "cluster/runtime",
      "cluster/storage",
      ...apiWithoutSchemas,
      "base/config",
      "base/observability",
      "base/net/networks.ts",
      "base/text",
      "base/lib",
    ],
    outside: anything,
  },
  console: { imports: consoleImports, outside: consolePackages },
  "console/pages": { imports: ["console", ...consoleImports], outside: consolePackages },
};

/**
 * Packages that belong to some folders: everybody else goes through these. A package not named here is free.
 */
export const packageOwners: Readonly<Record<string, readonly string[]>> = {
  msgpackr: ["base/lib"],
  level: ["cluster/storage"],
  "abstract-level": ["cluster/storage"],
  "classic-level": ["cluster/storage"],
  "@bufbuild/protobuf": ["serving/listeners", "protocols"],
  "@rgrove/parse-xml": ["protocols"],
  "ipaddr.js": ["base/net"],
  express: ["serving/listeners", "protocols/native"],
  jose: ["serving/logins"],
  "openid-client": ["serving/logins"],
  pino: ["base/observability"],
  "@prometheus-io/client": ["serving/metrics", "links", "proxy"],
  commander: ["cli", "base/config"],
};

/**
 * `core.own`, `caller.unrestricted` and `caller.addLogin` pass every check of a token. In src/protocols they are allowed
 * in the constructors of what a member shares, and in these files, none of which has the handler of a request.
 */
export const unlimitedUsers: Readonly<Record<string, string>> = {
  "common/records.ts": "the gateways' own records",
  "common/regions.ts": "every token may know the names of the regions",
  "common/keys/consumer-keys.ts": "finds out which service a range of keys stands for",
  "consul/keys/spelling.ts": "a lock waits for the holder of its other spelling, whatever the token covers",
  "consul/services/lookup.ts": "every token may read the nodes of its services",
  "consul/services/registration.ts": "a registration keeps the probes and services that it does not change",
  "dns/beyond-rights.ts": "the spellings of a name decide an answer",
  "etcd/queue.ts": "a client that has lost its token leaves the queue of a lock",
  "nacos/records.ts": "the records of namespaces, and the history of deleted configurations",
  "native/presence/session.ts": "reports a client that has gone",
  "native/routes/conditions.ts":
    "a token may operate a service that it cannot read, and its conditions must hold",
  "native/routes/patches.ts": "finds out whether a patch moves probes, and how large its result is",
  "native/survey.ts": "counts the problems of the whole cluster for the metrics",
  "zookeeper/client.ts": "a node is several keys, so node-rights.ts checks the token",
  "zookeeper/session.ts": "a client connects before it shows its token",
};
