/**
 * Random commands over few names, so that they meet each other; and random times, so that things become due.
 */

import { declarationDefaults } from "../../../src/state/registry/declaration.ts";
import * as fc from "fast-check";
import { heldCauses, holdCauses } from "../../../src/base/lib/hold-causes.ts";
import {
  dueKinds,
  type Command,
  type CommandKind,
  type Envelope,
} from "../../../src/state/machine/commands.ts";
import {
  grantLease,
  nodeWrites,
  renewLease,
  revokeLease,
  transaction,
} from "../keyspace/random-transactions.ts";
import {
  checkStatuses,
  probeDefaults,
  serviceCheckId,
  type CheckDefinition,
  type ProbeCheck,
  noResponses,
} from "../../../src/state/registry/checks.ts";
import {
  instanceStatuses,
  nodesPlace,
  type Declaration,
  type InstanceKey,
} from "../../../src/state/registry/model.ts";
import { administration, person } from "../administration/random-commands.ts";

const keyInService: fc.Arbitrary<InstanceKey> = fc.record({
  namespace: fc.constantFrom("default", "default", "default", "default", "blue"),
  service: fc.constantFrom("web", "web", "web", "web", "api"),
  id: fc.constantFrom("a", "b", "c", "d", "e", "f", "g/h 100%"),
});

const key = fc.oneof(
  { weight: 9, arbitrary: keyInService },
  { weight: 1, arbitrary: fc.constant<InstanceKey>({ ...nodesPlace, id: "h" }) },
);

/** Null nine times of ten: for conditions that would refuse nearly everything. */
function rarely<Value>(value: fc.Arbitrary<Value>): fc.Arbitrary<Value | null> {
  return fc.oneof({ weight: 9, arbitrary: fc.constant(null) }, { weight: 1, arbitrary: value });
}

function maybe<Value>(value: fc.Arbitrary<Value>): fc.Arbitrary<Value | null> {
  return fc.oneof(fc.constant(null), value);
}

const text = fc.constantFrom("x", "y", "__proto__", "ä/ß", "");
const tags = fc.array(text, { maxLength: 3 });
const status = fc.constantFrom(...instanceStatuses);
const ttlMs = fc.constantFrom(1_000, 3_000, 30_000, 999);

export const declaration: fc.Arbitrary<Declaration> = fc.record({
  host: fc.constantFrom("h1", "h2", ""),
  port: fc.constantFrom(0, 80, 65_536),
  scheme: maybe(text),
  version: maybe(text),
  zone: maybe(text),
  weight: fc.constantFrom(0, 1, 65_536),
  tags,
  metadata: fc.array(fc.tuple(text, text), { maxLength: 3 }),
  status,
  ttlMs,
});

/** Around the revisions that a short run reaches. */
const revision = fc.nat(60);

const registerFields = {
  kind: fc.constant("register" as const),
  key,
  // Mostly the plain declaration, so that the same body comes twice.
  declared: fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...[1_000, 2_000, 30_000].map(plain)) },
    { weight: 1, arbitrary: declaration },
  ),
  session: fc.constantFrom(null, "s1", "s2"),
  ifAbsent: fc.constantFrom(...Array<false>(9).fill(false), true),
  ifRevision: rarely(revision),
};

const health = fc.record({
  keepDownMs: fc.constantFrom(0, 2_000, 2_000, -1),
  checks: fc.constantFrom("", "[]"),
});

const unnamed = { name: "", notes: "", deregisterAfterMs: null };
const tcpCheck: ProbeCheck = { kind: "tcp", ...probeDefaults, id: "p", deregisterAfterMs: 3_000 };
const definition = fc.constantFrom<CheckDefinition>(
  tcpCheck,
  { ...tcpCheck, kind: "grpc", service: "s", tls: { verify: true, serverName: null } },
  {
    ...tcpCheck,
    kind: "http",
    path: "/",
    method: "GET",
    headers: [["a", "b"]],
    body: "",
    followsRedirects: true,
    redirectTls: { verify: false, serverName: "n" },
  },
  { ...tcpCheck, failsAtRefusal: true },
  { kind: "ttl", ...unnamed, id: "t", ttlMs: 1_000, deregisterAfterMs: 1_000 },
  { kind: "ttl", ...unnamed, id: "u", ttlMs: 2_000 },
  { kind: "external", ...unnamed, id: "e" },
);
const checkStatus = fc.constantFrom(...checkStatuses);

const monitoring = fc.record({
  checks: fc.array(
    fc.record(
      { definition, initial: fc.record({ status: checkStatus, output: text }) },
      { requiredKeys: ["definition"] },
    ),
    { maxLength: 3 },
  ),
  hasLease: fc.boolean(),
  node: maybe(fc.constantFrom("h", "h1")),
});

const report = fc.record({
  key,
  incarnation: rarely(revision),
  check: fc.constantFrom("p", "t", "u", "e", serviceCheckId),
  outcome: fc.oneof(checkStatus, fc.constantFrom(...noResponses)),
  output: text,
});

const register = fc.oneof(
  { weight: 2, arbitrary: fc.record({ ...registerFields, monitoring }) },
  { weight: 4, arbitrary: fc.record(registerFields) },
  { weight: 1, arbitrary: fc.record({ ...registerFields, health }) },
);

function plain(ttl: number): Declaration {
  return {
    host: "h",
    port: 1,
    ...declarationDefaults,
    ttlMs: ttl,
  };
}

const renewOne = fc.record({
  kind: fc.constant("renewOne" as const),
  key,
  incarnation: rarely(revision),
  status: maybe(status),
});

const patchFields = {
  kind: fc.constant("patch" as const),
  key,
  changes: fc.record(
    {
      host: fc.constantFrom("h1", "h2"),
      port: fc.constantFrom(1, 2, 65_536),
      scheme: maybe(text),
      version: maybe(text),
      zone: maybe(text),
      weight: maybe(fc.nat(3)),
      tags: maybe(tags),
      metadata: maybe(fc.array(fc.tuple(text, maybe(text)), { maxLength: 3 })),
      status: maybe(status),
      ttlMs: maybe(ttlMs),
      drained: fc.boolean(),
      drainedUntil: fc.constantFrom("undrain" as const, "restart" as const, null),
    },
    { requiredKeys: [] },
  ),
  incarnation: rarely(revision),
  ifRevision: rarely(revision),
};

const patch = fc.oneof(fc.record(patchFields), fc.record({ ...patchFields, reason: text }));

const deregister = fc.record(
  {
    kind: fc.constant("deregister" as const),
    key,
    incarnation: rarely(revision),
    isDisconnect: fc.constant(true as const),
    afterMs: fc.constantFrom(0, 250),
    reason: fc.constant("the program was killed by SIGKILL"),
  },
  { requiredKeys: ["kind", "key", "incarnation"] },
);

const setOverride = fc.record({
  kind: fc.constant("setOverride" as const),
  key,
  override: maybe(
    fc.record({
      weight: maybe(fc.nat(3)),
      tags: maybe(tags),
      status: maybe(status),
      reason: text,
      endsInMs: maybe(fc.constantFrom(400, 400, 1_000, 0)),
    }),
  ),
});

const conditionalOverride = fc
  .tuple(
    setOverride,
    fc.record({ ifRevision: revision, keepsRest: fc.constant(true as const) }, { requiredKeys: [] }),
  )
  .map(([command, condition]) => ({ ...command, ...condition }));

/** Names are given as a key and spread afterwards: fast-check cannot spread. */
function spread<Value extends { readonly key: InstanceKey }>(value: Value): Omit<Value, "key"> & InstanceKey {
  const { key: name, ...rest } = value;
  return { ...rest, ...name };
}

const operation = fc.oneof(
  { weight: 4, arbitrary: register.map(spread) },
  { weight: 1, arbitrary: renewOne.map(spread) },
  { weight: 1, arbitrary: patch.map(spread) },
  { weight: 1, arbitrary: deregister.map(spread) },
);

const time = fc.nat(10).map((seconds) => seconds * 1_000);

const hold = fc.record({
  cause: fc.constantFrom(...heldCauses),
  member: fc.constantFrom(null, "n1"),
  heardAt: time,
  until: time,
  locksUntil: time,
});

const decisions = fc.record({
  ends: fc.array(
    fc.record(
      {
        kind: fc.constantFrom(...dueKinds),
        incarnation: revision,
        dueAt: time,
        keepsInstances: fc.boolean(),
        replacedBy: revision,
      },
      { requiredKeys: ["kind", "incarnation", "dueAt", "keepsInstances"] },
    ),
  ),
  marks: fc.array(fc.record({ incarnation: revision, dueAt: time, hold: maybe(hold) })),
});

const byKind: { readonly [Kind in CommandKind]: fc.Arbitrary<Extract<Command, { kind: Kind }>> } = {
  register: register.map(spread),
  renewOne: renewOne.map(spread),
  patch: patch.map(spread),
  deregister: deregister.map(spread),
  setOverride: fc
    .oneof({ weight: 4, arbitrary: setOverride }, { weight: 1, arbitrary: conditionalOverride })
    .map(spread),
  renew: fc.record(
    {
      kind: fc.constant("renew" as const),
      incarnations: fc.array(revision, { maxLength: 20 }),
      loadPercents: fc.array(maybe(fc.nat(100)), { maxLength: 20 }),
    },
    { requiredKeys: ["kind", "incarnations"] },
  ),
  // `withDecisions` in random-logs.ts gives an `expire` without decisions some that meet the state.
  expire: fc.oneof(
    { weight: 5, arbitrary: fc.constant({ kind: "expire" as const }) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("expire" as const), decisions }) },
  ),
  noteTrouble: fc.record(
    {
      kind: fc.constant("noteTrouble" as const),
      cause: fc.constantFrom(...holdCauses),
      member: fc.constantFrom(null, "n1", "n2"),
      span: fc.record({ since: time, lastAt: time, namespace: fc.constantFrom(null, "blue") }),
    },
    { requiredKeys: ["kind", "cause", "member"] },
  ),
  releaseHeld: fc.record({
    kind: fc.constant("releaseHeld" as const),
    namespace: fc.constant("default"),
    service: fc.constantFrom("web", "web", "api"),
    ids: fc.array(fc.constantFrom("a", "b", "c", "d"), { maxLength: 5 }),
  }),
  changeHolds: fc.record({
    kind: fc.constant("changeHolds" as const),
    change: fc.constantFrom("end", "off", "on"),
  }),
  setSettings: fc.record(
    {
      kind: fc.constant("setSettings" as const),
      namespace: fc.constant("default"),
      service: fc.constantFrom("web", "api", "idle"),
      changes: fc.record(
        {
          protectionMinInstances: fc.nat(5),
          protectionMaxExpiredPercent: fc.constantFrom(0, 50, 100, 101),
          protectionWindowMs: fc.constantFrom(1_000, 5_000),
          protectionHoldMs: fc.constantFrom(1_000, 5_000),
          trafficSplit: fc.array(fc.tuple(fc.constantFrom("1", "2"), fc.nat(60)), { maxLength: 3 }),
          check: maybe(fc.constant({ ...tcpCheck, id: serviceCheckId })),
        },
        { requiredKeys: [] },
      ),
      ifSplit: fc.constantFrom([], [], [["1", 0] as const]),
    },
    { requiredKeys: ["kind", "namespace", "service", "changes"] },
  ),
  presence: fc.record({
    kind: fc.constant("presence" as const),
    change: fc.constantFrom("attach", "attach", "break"),
    instances: fc.array(
      fc.tuple(key, revision).map(([name, incarnation]) => ({ ...name, incarnation })),
      { maxLength: 8 },
    ),
    connection: fc.nat(4),
    lingerMs: fc.constantFrom(0, 2_000),
  }),
  removeService: fc.record({
    kind: fc.constant("removeService" as const),
    namespace: fc.constant("default"),
    service: fc.constantFrom("web", "api", "idle"),
  }),
  batch: fc.record({
    kind: fc.constant("batch" as const),
    operations: fc.array(operation, { maxLength: 5 }),
  }),
  reportChecks: fc.record(
    {
      kind: fc.constant("reportChecks" as const),
      reports: fc.array(report.map(spread), { maxLength: 12 }),
      voters: fc.subarray(["n1", "n2", "n3"]),
      unlessCritical: fc.constant(true as const),
    },
    { requiredKeys: ["kind", "reports", "voters"] },
  ),
  transaction,
  nodeWrites,
  grantLease,
  renewLease,
  revokeLease,
  ...administration,
};

const weights: Record<CommandKind, number> = {
  register: 8,
  renew: 3,
  renewOne: 2,
  patch: 3,
  deregister: 2,
  expire: 4,
  noteTrouble: 2,
  changeHolds: 1,
  releaseHeld: 1,
  setOverride: 5,
  setSettings: 1,
  presence: 3,
  batch: 1,
  removeService: 1,
  reportChecks: 4,
  transaction: 5,
  nodeWrites: 2,
  grantLease: 2,
  renewLease: 1,
  revokeLease: 1,
  addToken: 1,
  rotateToken: 1,
  changeToken: 1,
  removeToken: 1,
  addLogin: 1,
  endLogins: 1,
  expireLogins: 1,
  renewLogins: 1,
  setAnonymous: 1,
  setQuota: 1,
  recordAction: 1,
};

export const command: fc.Arbitrary<Command> = fc.oneof(
  ...(Object.keys(weights) as CommandKind[]).map((kind) => ({
    weight: weights[kind],
    arbitrary: byKind[kind] as fc.Arbitrary<Command>,
  })),
);

export interface RandomEntry {
  readonly passMs: number;
  readonly envelopes: readonly Envelope[];
}

export const entry: fc.Arbitrary<RandomEntry> = fc.record({
  // Now and then a leap beyond everything that is kept for a time.
  passMs: fc.oneof(
    { weight: 25, arbitrary: fc.constantFrom(0, 0, 0, 400, 1_000) },
    { weight: 1, arbitrary: fc.constantFrom(40_000, 700_000, 90_000_000) },
  ),
  envelopes: fc.array(
    fc.record(
      {
        command,
        member: fc.constantFrom("n1", "n2", "n3"),
        at: fc.nat(1_000),
        idempotencyKey: rarely(fc.constantFrom("k1", "k2")),
        by: maybe(fc.constantFrom("somebody", "another")),
        origin: fc.record(
          { protocol: fc.constant("native"), address: fc.constant("10.0.0.9"), person },
          { requiredKeys: ["protocol", "address"] },
        ),
      },
      { requiredKeys: ["command", "member", "at", "idempotencyKey", "by"] },
    ),
    { maxLength: 4 },
  ),
});

const onMachine = fc.constantFrom<InstanceKey>(
  { ...nodesPlace, id: "h" },
  { namespace: "default", service: "web", id: "a" },
  { namespace: "default", service: "web", id: "b" },
  { namespace: "default", service: "api", id: "a" },
);
const unconditional = { incarnation: null, ifRevision: null };

/** Checks without a time of their own end with their machine. */
const lastingChecks = fc.subarray<CheckDefinition>([
  { ...tcpCheck, deregisterAfterMs: null },
  { kind: "ttl", ...unnamed, id: "u", ttlMs: 2_000 },
]);

const arrival = fc.tuple(onMachine, lastingChecks).map(([name, checks]): Command => {
  const node = name.id === "h" ? null : "h";
  const monitoring = { checks: checks.map((definition) => ({ definition })), hasLease: false, node };
  const fields = { declared: plain(1_000), session: null, ifAbsent: false, ifRevision: null };
  return { kind: "register", ...name, ...fields, monitoring };
});

const result = fc
  .tuple(
    onMachine,
    fc.constantFrom("p", "p", "u"),
    fc.constantFrom("silent", "refused", "critical", "passing"),
  )
  .map(([name, check, outcome]): Command => {
    const reports = [{ ...name, incarnation: null, check, outcome, output: "" }];
    return { kind: "reportChecks", reports, voters: ["n1"] };
  });

const departure = onMachine.map((name): Command => ({ kind: "deregister", ...name, incarnation: null }));

const maintenance = fc.boolean().map((drained): Command => ({
  kind: "patch",
  ...nodesPlace,
  id: "h",
  changes: { drained },
  ...unconditional,
}));

/** The services of one machine that dies and returns, over days. `entry` rarely gets that far. */
export const machineEntry: fc.Arbitrary<RandomEntry> = fc.record({
  passMs: fc.constantFrom(0, 0, 0, 2_000, 60_000, 3_600_000, 259_200_000),
  envelopes: fc.array(
    fc.record({
      command: fc.oneof(
        arrival,
        arrival,
        result,
        result,
        result,
        departure,
        maintenance,
        byKind.expire,
        command,
      ),
      member: fc.constant("n1"),
      at: fc.nat(1_000),
      idempotencyKey: fc.constant(null),
      by: fc.constant("somebody"),
    }),
    { minLength: 1, maxLength: 3 },
  ),
});
