// What programs read: every command's JSON output is held against its schema. Answers that are passed on as
// they came have the schema that the API documents for them.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { z } from "zod";
import { commandNames } from "../../src/cli/program.ts";
import { storeEndpoints } from "../../src/protocols/native/endpoints.ts";
import * as schemas from "../../src/api/schemas.ts";
import { createCluster } from "../../src/cluster/storage/disaster/new-cluster.ts";
import { rollcall } from "./commands.ts";
import { backupOfNothing, servedMember } from "./served-member.ts";
import { withIssuer } from "../serving/logins/harness.ts";
import { restoring } from "../support/values/records.ts";

const problem = z.strictObject({
  problem: z.string(),
  advice: z.string(),
  member: z.string().optional(),
  state: z.string().optional(),
});
const members = schemas.cluster.shape.members;
const newCluster = z.strictObject({
  clusterId: z.string(),
  revisionBefore: z.int(),
  revision: z.int(),
  instances: z.int(),
  tokens: z.array(z.string()),
});
const survivor = z.strictObject({
  member: z.string(),
  folder: z.string(),
  time: z.iso.datetime(),
  lastIndex: z.int(),
  lastTerm: z.int(),
  appliedIndex: z.int(),
  instances: z.int().nullable(),
  revision: z.int().nullable(),
  damage: z.array(z.string()),
  knowsMost: z.boolean(),
});
const splitJson = z.strictObject({
  ...schemas.serviceSettings.shape.settings.pick({ trafficSplit: true }).shape,
  versions: z.array(
    z.strictObject({
      version: z.string().nullable(),
      percent: z.int().nullable(),
      up: z.int(),
      callsPercent: z.number(),
      evenPercent: z.number(),
    }),
  ),
  mayNotFollow: schemas.clientList.shape.clients.nullable().optional(),
});
const written = z.strictObject({ revision: z.int() });
const listedKey = z.strictObject({
  key: z.string(),
  bytes: z.int(),
  revision: z.int(),
  modifiedAt: z.string(),
  hasLease: z.boolean(),
});
const ok = z.strictObject({ ok: z.literal(true) });

const folder = mkdtempSync(join(tmpdir(), "rollcall-json-test-"));
const at = (name: string): string => join(folder, name);
const address = ["--host", "10.0.0.1", "--port", "80"];

beforeAll(async () => {
  writeFileSync(at("instances.json"), '[{"service": "web", "id": "a2", "host": "h", "port": 1}]');
  const member = { id: "n1", peerUrl: "http://127.0.0.1:1", clientUrl: "http://127.0.0.1:2" };
  await createCluster({ ...restoring, dir: at("n1"), member, records: [] });
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** By command: how it is called, in this order, and what it prints. */
const cases: Readonly<Record<string, readonly (readonly [args: readonly string[], schema: z.ZodType])[]>> = {
  register: [
    [["web", "a1", ...address], schemas.registered],
    [["-f", at("instances.json")], schemas.batchResults.pick({ results: true })],
  ],
  status: [[[], schemas.cluster.extend({ problems: z.array(problem) })]],
  doctor: [[[], z.strictObject({ members: z.int(), services: z.int(), problems: z.array(problem) })]],
  explain: [[["web"], schemas.explanation]],
  clients: [[[], schemas.clientList]],
  consumers: [[["web"], schemas.clientList]],
  history: [[["web"], schemas.history]],
  services: [[[], schemas.services.shape.services]],
  instances: [
    [["web"], schemas.discovered],
    [["web/a1"], z.strictObject({ instance: schemas.instance })],
    [[], schemas.discovered.pick({ instances: true })],
  ],
  namespaces: [[[], schemas.namespaces.shape.namespaces]],
  links: [[["status"], z.strictObject({ links: z.array(z.looseObject({})) })]],
  bootstrap: [
    [["10.0.0.1:7443"], z.strictObject({ xds_servers: z.array(z.looseObject({})), node: z.looseObject({}) })],
    [
      ["10.0.0.1:7443", "--envoy", "127.0.0.1:8000"],
      z.strictObject({
        node: z.looseObject({}),
        dynamic_resources: z.looseObject({}),
        static_resources: z.looseObject({}),
      }),
    ],
  ],
  renew: [[["web", "a1"], schemas.renewed]],
  drain: [[["web", "a1"], schemas.drained]],
  undrain: [[["web", "a1"], schemas.changedInstance]],
  override: [
    [["web", "a1", "--weight", "0", "--reason", "why"], schemas.changedInstance],
    [["web", "a1", "--clear"], schemas.changedInstance],
  ],
  split: [
    [["web"], splitJson],
    [["web", "v1=5", "--create"], splitJson],
    [["web", "--clear"], splitJson],
  ],
  settings: [
    [["web"], schemas.serviceSettings],
    [["web", "--hold", "1m"], schemas.serviceSettings],
  ],
  holds: [
    [["end"], schemas.holds],
    [["show"], schemas.holds],
    [["on"], schemas.holds],
    [["release", "web"], schemas.released.pick({ released: true })],
  ],
  deregister: [
    [["web", "a1"], schemas.deregistered],
    [["web", "a2"], schemas.deregistered],
  ],
  forget: [[["web"], z.strictObject({ forgotten: z.array(z.string()) })]],
  members: [
    [[], members],
    [
      ["add", "n2", "--peer-url", "http://n2:1", "--client-url", "http://n2:2"],
      z.strictObject({ id: z.string(), peerUrl: z.string(), clientUrl: z.string() }),
    ],
    [["promote", "n1"], z.strictObject({ id: z.string() })],
  ],
  transfer: [[[], schemas.leader]],
  wait: [[["ready"], ok]],
  check: [[["leader"], ok]],
  backup: [
    [
      [at("backup")],
      z.strictObject({
        format: z.int(),
        staleMs: z.number(),
        stale: z.boolean(),
        clusterId: z.string(),
        member: z.string(),
        index: z.int(),
        term: z.int(),
        version: z.string(),
        instances: z.int(),
        keys: z.int(),
        revision: z.int(),
      }),
    ],
  ],
  restore: [
    [
      [at("backup"), "--data", at("restored"), "--id", "m1"],
      newCluster.extend({ survivors: z.array(survivor) }),
    ],
    [
      [at("backup"), "--data", at("restored")],
      newCluster.omit({ clusterId: true }).extend({ keptIn: z.string(), survivors: z.array(survivor) }),
    ],
  ],
  recover: [
    [
      [at("n1"), "--i-accept-data-loss", "--data", at("recovered"), "--id", "m1"],
      newCluster.extend({ survivors: z.array(survivor) }),
    ],
  ],
  inspect: [[[at("n1")], z.array(z.string())]],
  options: [
    [
      [],
      z.array(
        z.strictObject({
          name: z.string(),
          flag: z.string(),
          variable: z.string(),
          default: z.string(),
          limits: z.string(),
          help: z.string(),
        }),
      ),
    ],
  ],
  tokens: [
    [
      ["add", "ci", "--rights", "read", "--file", at("tokens.json")],
      z.strictObject({ name: z.string(), token: z.string() }),
    ],
    [
      ["rotate", "ci", "--file", at("tokens.json")],
      z.strictObject({ name: z.string(), token: z.string(), old: z.string() }),
    ],
    [
      ["list", "--file", at("tokens.json")],
      z.array(
        z.strictObject({
          name: z.string(),
          rights: z.array(z.string()),
          namespace: z.string().nullable(),
          servicePrefix: z.string().nullable(),
        }),
      ),
    ],
    [["remove", "ci-old", "--file", at("tokens.json")], z.strictObject({ name: z.string() })],
  ],
  anonymous: [
    [["set", "--read", "services", "--networks", "10.0.0.0/8"], schemas.anonymousGrants],
    [["show"], schemas.anonymousGrants],
    [["close"], schemas.anonymousGrants],
  ],
  quotas: [
    [["set", "token", "ci", "--instances", "5"], schemas.quota],
    [["list"], z.array(schemas.quota).length(1)],
    [["remove", "token", "ci"], schemas.quota.pick({ scope: true, name: true })],
  ],
  audit: [[[], z.array(schemas.auditEntry).min(1)]],
  usage: [[[], schemas.usage]],
  keys: [
    [["put", "etcd", "a", "1"], written],
    [["get", "etcd", "a"], listedKey.extend({ value: z.string() })],
    [["list", "etcd"], z.array(listedKey).length(1)],
    [
      ["export", "etcd", "a", at("keys.json")],
      z.strictObject({ file: z.string(), keys: z.literal(1), ephemeral: z.int() }),
    ],
    [["delete", "etcd", "a"], written],
    [
      ["import", "etcd", at("keys.json")],
      z.object({ dryRun: z.literal(false), created: z.tuple([z.literal("a")]) }).catchall(z.tuple([])),
    ],
  ],
  configurations: [
    [["put", "a.yaml", "a: 1"], written],
    [["get", "a.yaml"], z.object({ content: z.string(), type: z.literal("yaml"), md5: z.string() })],
    [["list"], z.array(z.object({ group: z.string(), dataId: z.string() })).length(1)],
    [["put", "a.yaml", "a: 2"], written],
    [["history", "a.yaml"], z.array(z.object({ back: z.int(), content: z.string() })).length(2)],
    [["rollback", "a.yaml"], written],
    [["export", at("all.zip")], z.strictObject({ file: z.string(), bytes: z.int() })],
    [["delete", "a.yaml"], written],
    [["restore", "a.yaml"], written],
    [
      ["import", at("all.zip"), "--if-present", "skip"],
      z.object({ skipped: z.array(z.unknown()).length(1) }),
    ],
  ],
  certificates: [
    [
      [at("tls"), "--members", "n1=https://127.0.0.1:1"],
      z.strictObject({ folder: z.string(), files: z.array(z.string()).min(7) }),
    ],
  ],
  version: [[[], z.strictObject({ version: z.string() })]],
  completion: [[["bash"], z.strictObject({ script: z.string() })]],
};

/** They print the lines of a member or a program. `watch` has a test of its own. */
const withoutJson = ["serve", "dev", "agent", "run", "proxy", "watch"];

/** They need an issuer. */
const ofLogins = ["login", "logins", "logout"];

test("every command has a schema", () => {
  expect([...Object.keys(cases), ...withoutJson, ...ofLogins].toSorted()).toEqual(commandNames.toSorted());
});

test("the commands for logins print JSON as their schemas say", async () => {
  vi.stubEnv("XDG_CONFIG_HOME", folder);
  const { url, issuer } = await withIssuer();
  writeFileSync(at("jwt"), await issuer.jwt());
  const login = ["login", "--jwt-file", at("jwt")];
  for (const [args, schema] of [
    [login, schemas.newLogin.omit({ secret: true })],
    [[...login, "--print-secret"], schemas.newLogin],
    [["logins", "--token", "admin"], schemas.logins.shape.logins.length(2)],
    [["logout"], schemas.endedLogins],
    [["logins", "end", "corp:ada", "--token", "admin"], schemas.endedLogins],
  ] as const) {
    const { printed, noted } = await rollcall(...args, "-s", url, "-o", "json");
    expect(() => schema.parse(JSON.parse(printed)), `${args[0]}: ${printed}${noted}`).not.toThrow();
  }
});

test("every command prints JSON as its schema says", async () => {
  const { url, member } = await servedMember({ gateways: storeEndpoints });
  member.backup = backupOfNothing;
  vi.stubEnv("ROLLCALL_SERVER", url);
  for (const [name, calls] of Object.entries(cases)) {
    for (const [args, schema] of calls) {
      const { status, printed, noted } = await rollcall(name, ...args, "-o", "json");
      expect({ name, args, status, noted }).toMatchObject({ status: 0 });
      expect(() => schema.parse(JSON.parse(printed)), `${name}: ${printed}`).not.toThrow();
    }
  }
});
