// What unknown tokens cost the leader, and what their clients are told.

import { hash } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseGrants } from "../../../src/base/lib/access-token.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { catchUpLimits } from "../../../src/serving/access/catch-up.ts";
import { policies } from "../../../src/serving/policy.ts";
import { noOutput } from "../../../src/serving/request.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

function aMember() {
  const { core, member } = localCore({ tokens: [] });
  const grants = parseGrants({ read: ["services"] })!;
  const add = (name: string): void =>
    void member.commit({ kind: "addToken", name, digest: hash("sha256", name), grants, lifetimeMs: null });
  const logIn = (token: string | null, certificateName: string | null = null): Promise<string | null> =>
    core
      .identify({ ...aRequest(noOutput), credentials: () => ({ token, certificateName }) }, policies.probe)
      .admit(policies.anyToken)
      .then(
        ({ name }) => name,
        ({ code }: RollcallError) => code,
      );
  return { core, member, add, logIn };
}

test("a known token and a request without one do not ask the leader", async () => {
  const { member, add, logIn } = aMember();
  add("job");
  expect([await logIn("job"), await logIn(null), member.reads]).toEqual(["job", "unauthenticated", 0]);
});

test("wrong tokens that come together share one read, and only a bounded number of them wait", async () => {
  const { member, logIn } = aMember();
  const outcomes = await Promise.all(Array.from({ length: 1_000 }, (_, n) => logIn(`wrong${n}`)));
  expect(member.reads).toBe(1);
  expect(outcomes.filter((code) => code !== "unavailable")).toHaveLength(catchUpLimits.waitingMax);
});

test("wrong tokens that follow each other leave a pause between the reads", async () => {
  const { logIn } = aMember();
  const startedMs = performance.now();
  for (const n of [1, 2, 3, 4]) expect(await logIn(`wrong${n}`)).toBe("unauthenticated");
  expect(performance.now() - startedMs).toBeGreaterThan(2 * catchUpLimits.pauseMs);
});

test("a token is not judged by a read that began before it came", async () => {
  const { member, add, logIn } = aMember();
  let late: Promise<unknown> | undefined;
  vi.spyOn(member, "read")
    .mockImplementationOnce(async () => void (late = logIn("job")))
    .mockImplementationOnce(async () => add("job"));
  expect([await logIn("wrong"), await late]).toEqual(["unauthenticated", "job"]);
});

test("a certificate stands for a token that the member has yet to apply", async () => {
  const { member, add, logIn } = aMember();
  vi.spyOn(member, "read").mockImplementationOnce(async () => add("job"));
  expect([await logIn(null, "job"), await logIn(null, "other")]).toEqual(["job", "unauthenticated"]);
});

test("if the leader does not respond, the client is sent to another member", async () => {
  const { member, logIn } = aMember();
  vi.spyOn(member, "read").mockRejectedValueOnce(new RollcallError("no_leader", "not confirmed"));
  expect([await logIn("job"), await logIn("job")]).toEqual(["unavailable", "unauthenticated"]);
});

test("an unknown token is logged with its address, also without a leader", async () => {
  const { core, member, logIn } = aMember();
  vi.spyOn(member, "leader").mockReturnValue(null);
  const logged = vi.spyOn(core.logger, "info");
  onTestFinished(() => logged.mockRestore());
  expect(await logIn("wrong")).toBe("unavailable");
  expect(logged).toHaveBeenCalledWith(expect.objectContaining({ address: "10.0.0.9" }), "audit: refused");
});
