// What is wrong, as Prometheus reads it.

import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { accessRights, type AccessToken } from "../../../src/base/lib/access-token.ts";
import { measuredServicesMax } from "../../../src/serving/metrics/service-metrics.ts";
import { deregister, register } from "../../support/values/commands.ts";
import { serve, serveNothing } from "./harness.ts";

/** The lines of these metrics that are not 0, without the name of the member that tells. */
function told(text: string, name: string): readonly string[] {
  return text
    .split("\n")
    .filter((line) => line.startsWith(name) && !line.endsWith(" 0"))
    .map((line) => line.replace(/,?member="n1"/, ""));
}

test("a service that lost its last instance is a problem, and one that was stopped is not", async () => {
  const { get, member } = await serve();
  member.commit(register("a1", { ttlMs: 10_000 }, "payments"));
  member.commit(register("a1", {}, "stopped"));
  member.commit({ ...deregister("a1", "stopped") });
  member.commit(register("a1", { ttlMs: 600_000 }, "web"));
  member.advance(20_000);
  const { text } = await get("/metrics");
  expect(told(text, "rollcall_service_problem")).toEqual([
    'rollcall_service_problem{namespace="default",service="payments",code="service_empty",severity="critical"} 1',
  ]);
  expect(told(text, "rollcall_problems")).toContain(
    'rollcall_problems{code="service_empty",severity="critical",about=""} 1',
  );
  expect(told(text, "rollcall_service_instances_up")).toEqual([
    'rollcall_service_instances_up{namespace="default",service="web"} 1',
  ]);
  const ready = await get("/readyz");
  expect(ready.status, "a member is ready whatever happens to services").toBe(200);
});

test("a problem of a member has its name", async () => {
  const { get, member } = await serve();
  member.checks = [{ name: "disk", ok: false, detail: "the disk is full", code: "disk_full" }];
  expect(told((await get("/metrics")).text, "rollcall_problems")).toEqual([
    // Another voter is recovering.
    'rollcall_problems{code="no_quorum",severity="critical",about=""} 1',
    'rollcall_problems{code="disk_full",severity="critical",about="n1"} 1',
    // A learner that the other members do not reach.
    'rollcall_problems{code="member_down",severity="warning",about="n4"} 1',
  ]);
});

test("a process that has not found its cluster is a problem", async () => {
  const { get } = await serveNothing();
  expect(told((await get("/metrics")).text, "rollcall_problems")).toEqual([
    'rollcall_problems{code="member_not_ready",severity="warning",about="n1"} 1',
  ]);
});

test("the number of services with metrics is limited, and the metrics say how many are left out", async () => {
  const { get, member } = await serve();
  for (let i = 0; i < measuredServicesMax + 3; i += 1)
    member.commit(register("a", { ttlMs: 600_000 }, `s${i}`));
  member.commit(register("a", { ttlMs: 10_000 }, "zoo"));
  member.advance(20_000);
  const { text } = await get("/metrics");
  expect(text.match(/^rollcall_service_instances_up\{/gm)).toHaveLength(measuredServicesMax);
  expect(text).toContain('service="zoo",code="service_empty"');
  expect(told(text, "rollcall_services_omitted")).toEqual(["rollcall_services_omitted{} 4"]);
});

test("a token for some services learns no names of others", async () => {
  const tokenOf = (name: string, namespace: string | null): AccessToken => {
    const sha256 = createHash("sha256").update(name).digest();
    return { name, sha256, rights: accessRights, namespace, servicePrefix: null };
  };
  const { get, member } = await serve({ tokens: [tokenOf("some", "team-a"), tokenOf("all", null)] });
  member.commit(register("a", {}, "payments"));
  const limited = await get("/metrics", { Authorization: "Bearer some" });
  const whole = await get("/metrics", { Authorization: "Bearer all" });
  expect([limited.status, whole.status]).toEqual([200, 200]);
  expect(limited.text).not.toContain("payments");
  expect(whole.text).toContain("payments");
});
