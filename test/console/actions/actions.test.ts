import { expect, test } from "vitest";
import { asCommand, asCurl } from "../../../src/console/actions/action.ts";
import { actionsFor, splitActions } from "../../../src/console/actions/actions.ts";
import { machineActions } from "../../../src/console/actions/drains.ts";
import { instance } from "../instances.ts";

const input = {
  reason: "bad disk, Ann's ticket",
  forMs: 1_800_000,
  weight: 5,
  shares: { v1: 95, v2: 5, "v 3": null },
};
const origin = "http://127.0.0.1:7401";

test("an action is shown as the request that it sends, and as the same command", () => {
  const one = instance("pay", "a7", { namespace: "team-a" });
  const action = actionsFor(one, null).find(({ title }) => title === "Take out of service");
  const [call] = action?.calls(input) ?? [];
  expect(call).toMatchObject({
    method: "PATCH",
    path: "/v1/namespaces/team-a/services/pay/instances/a7/override?ifRevision=1",
    body: { status: "down", reason: "bad disk, Ann's ticket", endsInMs: 1_800_000 },
  });
  if (call === undefined) throw new Error("there is no such action");
  expect(asCurl(call, origin, true)).toBe(
    `curl -X PATCH '${origin}${call.path}' \\
  -H "Authorization: Bearer $ROLLCALL_TOKEN" \\
  -d '{"status":"down","reason":"bad disk, Ann'\\''s ticket","endsInMs":1800000}'`,
  );
  expect(asCommand(action?.command(input) ?? [], origin)).toBe(
    `./scripts/rollcall override pay a7 -n team-a --status down --reason 'bad disk, Ann'\\''s ticket' --for 30m --server ${origin}`,
  );
});

test("a split names the versions that were given a percentage", () => {
  const [split, end] = splitActions({ namespace: "team-a", name: "pay" }, { v1: 50 }, {});
  expect(split?.calls(input)[0]).toEqual({
    method: "PUT",
    path: "/v1/namespaces/team-a/services/pay/settings",
    body: { trafficSplit: { v1: 95, v2: 5 }, ifTrafficSplit: { v1: 50 } },
  });
  expect(split?.command(input)).toEqual(["split", "pay", "v1=95", "v2=5", "-n", "team-a"]);
  expect(end?.command(input)).toEqual(["split", "pay", "--clear", "-n", "team-a"]);
});

test("whoever deregisters an instance that renews is told that it will come back", () => {
  const one = instance("pay", "a7", { ttlMs: 30_000 });
  const meaning = (leftMs: number): string | undefined =>
    actionsFor(one, leftMs).find(({ title }) => title === "Deregister")?.meaning;
  expect(meaning(27_000)).toContain(
    "renewed 3s ago. If its process still runs, it registers again within 10s",
  );
  expect(meaning(1_000)).toContain("will probably not come back");
});

test("an instance has the actions that would change something", () => {
  const titles = (changes: object): readonly string[] =>
    actionsFor(instance("pay", "a7", changes), null)
      .filter(({ isOffered }) => isOffered)
      .map(({ title }) => title);
  expect(titles({})).toEqual(["Drain", "Take out of service", "Change weight", "Deregister"]);
  expect(titles({ status: "draining" })[0]).toBe("Undrain");
  expect(titles({ status: "down", override: { status: "down", reason: "x" } })).toEqual([
    "End the override",
    "Change weight",
    "Deregister",
  ]);
});

test("a machine's drain includes the instances that are down, because they may come back, and reports one that an override keeps up", () => {
  let instances = [
    instance("pay", "up"),
    instance("pay", "failing", { status: "down", statusReason: 'HTTP check "http" failed' }),
    instance("pay", "declared-down", { status: "down" }),
    instance("web", "draining", { status: "draining" }),
    instance("web", "kept", { override: { status: "up", reason: "sale" }, declared: { status: "starting" } }),
  ];
  const [drain, , undrain] = machineActions({ namespace: "team-a", host: "10.0.0.7" }, () => instances);
  const idsOf = (action: typeof drain) =>
    action?.calls(input).map(({ path }) => /instances\/([^/]+)/.exec(path)?.[1]);
  expect([idsOf(drain), idsOf(undrain)]).toEqual([
    ["up", "failing", "declared-down", "draining"],
    ["draining"],
  ]);
  expect(undrain?.command(input)).toEqual(["undrain", "--host", "10.0.0.7", "-n", "team-a"]);
  instances = instances.slice(3);
  expect(drain?.shortfalls?.([])).toEqual([
    "web/kept is still up: overridden by an operator: sale (status was starting).",
  ]);
});
