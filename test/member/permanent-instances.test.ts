import { expect, test } from "vitest";
import { permanentMark } from "../../src/base/lib/reserved.ts";
import { renewPermanentInstances } from "../../src/member/permanent-instances.ts";
import { aKey, register } from "../support/values/commands.ts";
import { localCore } from "../support/clusters/local-core.ts";

const hourMs = 3_600_000;

test("members renew instances that are marked as permanent, and no others", async () => {
  const { core, member } = localCore();
  const ttlMs = 24 * hourMs;
  member.commit(register("database", { ttlMs, metadata: [permanentMark] }));
  member.commit(register("printer", { ttlMs }));
  for (let day = 0; day < 3; day += 1) {
    member.advance(23 * hourMs);
    await renewPermanentInstances(core.own);
  }
  expect(member.registry.instance(aKey("database"))).not.toBeNull();
  expect(member.registry.instance(aKey("printer"))).toBeNull();
});

test("a cluster that cannot renew now leaves it to the next time", async () => {
  const { core, member } = localCore();
  member.commit(register("database", { metadata: [permanentMark] }));
  member.renew = () => Promise.reject(new Error("no leader"));
  await expect(renewPermanentInstances(core.own)).resolves.toBeUndefined();
});
