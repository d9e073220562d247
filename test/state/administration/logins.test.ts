import { beforeEach, expect, test } from "vitest";
import { administrationLimits as limits, type AddLogin } from "../../../src/state/administration/commands.ts";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { decodeCommands } from "../../../src/state/machine/command-codec.ts";
import { continueAfterRestore } from "../../../src/state/machine/restore.ts";
import { register } from "../../support/values/commands.ts";
import { anEnvelope, Harness } from "../machine/harness.ts";

const at = 1_700_000_000_000;
const digest = (n: number): string => n.toString(16).padStart(64, "0");

let harness: Harness;
let secrets = 0;

beforeEach(() => {
  harness = new Harness();
  addToken("shop");
});

function addToken(name: string): void {
  const grants = [{ right: "read", on: "services", namespace: null, prefix: "" }] as const;
  harness.ok({ kind: "addToken", name, digest: digest((secrets += 1)), grants, lifetimeMs: null });
}

function login(who: string, changes: Partial<AddLogin> = {}): AddLogin {
  const person = { id: `corp:${who}`, name: who };
  return {
    kind: "addLogin",
    digest: digest((secrets += 1)),
    token: "shop",
    person,
    lifetimeMs: 60_000,
    ...changes,
  };
}

function names(): readonly string[] {
  return harness.registry.administration.logins
    .all()
    .map(({ person }) => person.name)
    .sort();
}

test("logins survive a restart, and only the expired ones are removed", () => {
  harness.ok(login("ada"));
  harness.ok(login("bob", { lifetimeMs: 61_000 }));
  const hash = harness.registry.stateHash();
  harness.restart();
  expect(harness.registry.stateHash()).toBe(hash);
  harness.ok({ kind: "expireLogins", until: at + 60_000 });
  harness.restart();
  expect(names()).toEqual(["bob"]);
});

test("a restore ends all logins", () => {
  harness.ok(login("ada"));
  continueAfterRestore(harness.registry, { term: 1, savedAtMs: at, nowMs: at });
  expect(names()).toEqual([]);
});

test("a person's further login ends the oldest one, also in a restarted member", () => {
  const logins = Array.from({ length: limits.loginsPerPerson }, () => login("pod"));
  harness.entry(...logins.map((one, i) => anEnvelope(one, { at: at + (i === 7 ? 0 : 1) })));
  harness.restart();
  harness.ok(login("pod"));
  expect(names()).toHaveLength(limits.loginsPerPerson);
  expect(harness.registry.administration.logins.withDigest(logins[7]!.digest)).toBeNull();
});

test("one token's logins are bounded, and leave room for those of another token (long)", () => {
  harness.entry(...Array.from({ length: limits.loginsPerToken }, (_, i) => anEnvelope(login(`job-${i}`))));
  expect(harness.fails(login("late")).code).toBe("storage_full");
  addToken("pay");
  harness.ok(login("ada", { token: "pay" }));
});

test("a login needs a stored token, a new secret and a lifetime of at most a week", () => {
  const ofToken = digest(secrets);
  expect(harness.fails(login("ada", { digest: ofToken })).detail).toContain("has this secret already");
  expect(harness.fails(login("ada", { token: "other" })).detail).toContain("not stored");
  expect(harness.fails(login("ada", { lifetimeMs: limits.loginMsMax + 1 })).code).toBe("invalid_argument");
  expect(names()).toEqual([]);
});

test("a history has the id of a person beside the name, once all members know that", () => {
  harness = new Harness(versionBefore("personIdsInHistories"));
  const person = { id: "corp:eve", name: "on-call@example.com" };
  const byEve = { by: "shop", origin: { protocol: "native", address: "10.0.0.9", person } };
  harness.entry(anEnvelope(register("a"), byEve));
  harness.version = commandVersion;
  harness.entry(anEnvelope(register("b"), byEve));
  harness.restart();
  const lines = harness.registry.history("default", "web", { id: null, beforeRevision: null, limit: 2 });
  expect(lines.map(({ by }) => by)).toEqual([
    "on-call@example.com (corp:eve) as shop",
    "on-call@example.com as shop",
  ]);
});

test("a renewal starts the lifetime again, but only of a renewable login that has not ended", () => {
  const [job, late] = [login("job", { isRenewable: true }), login("late", { isRenewable: true })];
  const ada = login("ada");
  const renewAt = (ms: number, ...renewed: readonly AddLogin[]): void => {
    const digests = [...renewed.map((one) => one.digest), digest(0)];
    harness.entry(anEnvelope({ kind: "renewLogins", digests }, { at: at + ms }));
    harness.restart();
  };
  for (const one of [job, late, ada]) harness.ok(one);
  renewAt(50_000, job, ada);
  renewAt(60_000, job, late);
  renewAt(10_000, job);
  const { logins } = harness.registry.administration;
  expect([job, late, ada].map((one) => logins.withDigest(one.digest)!.expiresAt - at)).toEqual([
    120_000, 60_000, 60_000,
  ]);
});

test("a renewal gives the same state hash, whether or not a member has written a snapshot before it", () => {
  const job = login("job", { isRenewable: true });
  harness.ok(job);
  harness.save();
  harness.ok({ kind: "renewLogins", digests: [job.digest] }, { at: at + 10_000 });
  const other = new Harness().registry;
  for (const { commands, clusterTime } of harness.log) other.apply(decodeCommands(commands), clusterTime);
  const hash = harness.registry.stateHash();
  harness.restart();
  expect([other.stateHash(), harness.registry.stateHash()]).toEqual([hash, hash]);
});

test("a job with more allocations than a person may have logins loses none of them", () => {
  const logins = Array.from({ length: limits.loginsPerPerson + 1 }, () =>
    login("job", { isRenewable: true }),
  );
  harness.entry(...[...logins, login("job")].map((one) => anEnvelope(one)));
  expect(names()).toHaveLength(limits.loginsPerPerson + 2);
});
