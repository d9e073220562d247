/**
 * The import table: which folder of src/ may import which. `plugin.ts` enforces it, and `test/fixtures/lint/`
 * holds what must be reported. Adding a folder to src/ means adding a line here first.
 */

export type Layer = {
  /** What it may import besides itself: folders of src/, or "everything". */
  readonly imports: readonly string[] | "everything";
  /** Which modules from outside the repository it may import; a list names packages. */
  readonly outside: "nothing" | "node only" | "node and packages" | readonly string[];
};

export const layers: Readonly<Record<string, Layer>> = {
  raft: { imports: ["lib"], outside: "nothing" },
  // For crc32, which is a pure function.
  state: { imports: ["lib"], outside: ["node:zlib"] },
  registry: { imports: ["state", "lib"], outside: "nothing" },
  keyspace: { imports: ["registry", "state", "lib"], outside: "nothing" },
  administration: { imports: ["keyspace", "registry", "state", "lib"], outside: "nothing" },
  machine: { imports: ["administration", "keyspace", "registry", "state", "lib"], outside: "nothing" },
  lib: { imports: [], outside: ["msgpackr"] },
  diagnosis: { imports: ["lib"], outside: "nothing" },
  replica: {
    imports: ["administration", "raft", "machine", "registry", "state", "diagnosis", "observability", "lib"],
    outside: "node and packages",
  },
  net: { imports: ["lib"], outside: "node and packages" },
  runtime: { imports: ["replica", "diagnosis", "observability", "lib"], outside: "node and packages" },
  storage: {
    imports: ["replica", "raft", "machine", "registry", "state", "runtime", "lib"],
    outside: "node and packages",
  },
  transport: {
    imports: ["replica", "raft", "machine", "registry", "state", "runtime", "net", "observability", "lib"],
    outside: "node and packages",
  },
  serving: {
    imports: [
      "administration",
      "replica",
      "machine",
      "keyspace",
      "registry",
      "state",
      "diagnosis",
      "runtime",
      "observability",
      "lib",
    ],
    outside: "node and packages",
  },
  ports: {
    imports: ["serving", "machine", "registry", "net", "lib"],
    outside: "node and packages",
  },
  http: {
    imports: [
      "administration",
      "ports",
      "serving",
      "keyspace",
      "machine",
      "registry",
      "state",
      "diagnosis",
      "runtime",
      "net",
      "observability",
      "lib",
    ],
    outside: "node and packages",
  },
  health: {
    imports: ["serving", "replica", "machine", "registry", "state", "runtime", "net", "lib"],
    outside: "node and packages",
  },
  // Without `replica` and `http`: a gateway reaches the member only through the checks in `serving`.
  gateways: {
    imports: [
      "health",
      "config",
      "ports",
      "serving",
      "machine",
      "keyspace",
      "registry",
      "state",
      "diagnosis",
      "runtime",
      "net",
      "observability",
      "lib",
    ],
    outside: "node and packages",
  },
  member: { imports: "everything", outside: "node and packages" },
  config: { imports: ["lib"], outside: "node and packages" },
  observability: { imports: ["diagnosis", "lib"], outside: "node and packages" },
  client: { imports: ["lib"], outside: "node only" },
  links: { imports: ["client", "diagnosis", "observability", "lib"], outside: "node and packages" },
  cli: {
    imports: [
      "client",
      "config",
      "diagnosis",
      "lib",
      "links",
      "main.ts",
      "observability",
      "runtime",
      "storage",
    ],
    outside: "node and packages",
  },
  console: {
    imports: ["client", "diagnosis", "lib"],
    outside: ["preact", "preact/hooks", "diff", "virtual:manual"],
  },
  "main.ts": { imports: "everything", outside: "node and packages" },
};

/**
 * Packages that belong to some folders: everybody else goes through these. A package not named here is free.
 */
export const packageOwners: Readonly<Record<string, readonly string[]>> = {
  msgpackr: ["lib"],
  level: ["storage"],
  "abstract-level": ["storage"],
  "classic-level": ["storage"],
  "@bufbuild/protobuf": ["gateways"],
  "@rgrove/parse-xml": ["gateways"],
  "ipaddr.js": ["net"],
  express: ["ports"],
  pino: ["observability"],
  "@prometheus-io/client": ["observability"],
  commander: ["cli", "config"],
};
