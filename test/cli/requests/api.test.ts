// Members that hang, break, are cut off or refuse: what a command makes of them.

import { afterEach, expect, test, vi } from "vitest";
import { rollcall, type Ended } from "../commands.ts";
import { fakeApi, nobody, type FakeAnswer } from "../fake-api.ts";
import { restoreClock, stopClock } from "../../support/time/fake-clock.ts";

afterEach(restoreClock);

// The client library keeps Node's own timers, which a fake clock does not reach.
vi.mock("../../../src/client/lib/timers.ts", async (original) => ({
  ...(await original()),
  setTimeout: (run: () => void, ms: number) => setTimeout(run, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
  now: () => performance.now(),
}));

// Otherwise the library takes the difference to the fake clock for a suspended machine, and ends its timeouts early.
vi.mock("node:os", async (original) => ({ ...(await original()), uptime: () => performance.now() / 1_000 }));

/** Runs a command on a fake clock, which stands still while the command loads code. */
async function onFakeClock(...args: readonly string[]): Promise<Ended> {
  stopClock();
  let hasEnded = false;
  const ended = rollcall(...args).finally(() => (hasEnded = true));
  while (!hasEnded) {
    await vi.dynamicImportSettled();
    vi.advanceTimersByTime(10);
  }
  return ended;
}

const namespaces = (name: string): FakeAnswer => ({
  body: { namespaces: [{ name, services: 1, instances: 1 }] },
});
const overridden = { instance: { status: "up", weight: 1 } };
const clear = ["override", "web", "a1", "--clear"];

test("a read is answered by another member when the first one hangs", async () => {
  const frozen = await fakeApi(() => ({ instead: "hang" }));
  const other = await fakeApi(() => namespaces("right"));
  const { status, printed } = await rollcall("namespaces", "-s", `${frozen.url},${other.url}`);
  expect({ status, printed }).toEqual({
    status: 0,
    printed: "NAMESPACE\tSERVICES\tINSTANCES\nright\t1\t1\n",
  });
});

test("a member that is cut off is believed only when there is no other, and then with a warning", async () => {
  const cutOff = await fakeApi(() => ({ ...namespaces("old"), staleMs: 23_400 }));
  const other = await fakeApi(() => namespaces("new"));
  const { printed, noted } = await rollcall("namespaces", "-s", `${cutOff.url},${await nobody()}`);
  expect(printed).toBe("NAMESPACE\tSERVICES\tINSTANCES\nold\t1\t1\n");
  expect(noted).toContain(`warning: What ${cutOff.url} says is 23 s old: it is cut off from the leader.`);
  // A command that has an old answer does not wait long for a better one, and the machine may be busy.
  stopClock();
  expect((await rollcall("namespaces", "-s", `${cutOff.url},${other.url}`)).printed).toBe(
    "NAMESPACE\tSERVICES\tINSTANCES\nnew\t1\t1\n",
  );
});

test("a command that reads several lists from a member that is cut off warns once", async () => {
  const cutOff = await fakeApi((question) => ({
    body:
      question === "GET /v1/namespaces"
        ? { namespaces: [{ name: "default" }, { name: "other" }] }
        : question === "GET /v1/cluster"
          ? { clusterId: "c1", leader: null, members: [], checks: [], weaknesses: [] }
          : { services: [], rights: ["read"], quotas: [] },
    staleMs: 23_400,
  }));
  const { noted } = await rollcall("doctor", "-s", cutOff.url);
  expect(noted.match(/warning/g)).toHaveLength(1);
});

test.each(["doctor", "status"])(
  "%s reports on a starting member that refuses its lists, without waiting",
  async (command) => {
    let refused = 0;
    const starting = await fakeApi((question) => {
      if (question === "GET /v1/cluster")
        return { body: { clusterId: "c1", leader: null, members: [], checks: [], weaknesses: [] } };
      refused += Number(question === "GET /v1/namespaces");
      return {
        status: 503,
        body: { code: "unavailable", detail: "not heard", retryable: true, outcome: "none" },
      };
    });
    const { printed } = await rollcall(command, "-s", starting.url, "-o", "json");
    expect([refused, JSON.parse(printed)]).toMatchObject([1, { problems: [{ code: "no_leader" }] }]);
  },
);

test("a write goes on at another member under the same key when the first one hangs or breaks", async () => {
  for (const instead of ["hang", "break"] as const) {
    const failing = await fakeApi(() => ({ instead }));
    const other = await fakeApi(() => ({ body: overridden }));
    expect((await rollcall(...clear, "-s", `${failing.url},${other.url}`)).status).toBe(0);
    const writes = failing.keys.filter((key) => key !== "");
    expect(writes).toHaveLength(1);
    expect(other.keys.filter((key) => key !== "")).toEqual(writes);
  }
});

test("a write waits for an election", async () => {
  const { url, asked } = await fakeApi((_question, times) =>
    times < 3 ? { status: 503, body: { detail: "no leader" } } : { body: overridden },
  );
  expect((await rollcall(...clear, "-s", url)).status).toBe(0);
  expect(asked.filter((question) => question.startsWith("DELETE"))).toHaveLength(4);
});

test("a read is sent again after the 408 of a member that was paused", async () => {
  let asked = 0;
  const member = await fakeApi(() => (asked++ === 0 ? { status: 408, body: {} } : namespaces("right")));
  const { status, printed } = await rollcall("namespaces", "-s", member.url);
  expect({ status, printed }).toEqual({ status: 0, printed: expect.stringContaining("right") });
});

test("a rate limit that outlasts the command gives the exit status for trying again", async () => {
  const { url } = await fakeApi(() => ({
    status: 429,
    body: { code: "rate_limited", detail: "too many reads", retryable: true, outcome: "none" },
  }));
  const ended = await onFakeClock("namespaces", "-s", url, "--timeout", "2s");
  expect(ended).toMatchObject({ status: 5, noted: expect.stringContaining("too many reads") });
});

test("a write that nobody has confirmed in time may have taken effect", async () => {
  const { url } = await fakeApi(() => ({ instead: "break" }));
  const { status, noted } = await onFakeClock(...clear, "-s", url, "--timeout", "300ms");
  expect(status).toBe(6);
  expect(noted).toContain("may have taken effect");
});

test("--timeout bounds a write as a whole: a member that is asked later has less time", async () => {
  const frozen = await fakeApi(() => ({ instead: "hang" }));
  const other = await fakeApi(() => ({ instead: "hang" }));
  const { noted } = await onFakeClock(...clear, "-s", `${frozen.url},${other.url}`, "--timeout", "2s");
  const [, outcome = ""] = noted.split("may have taken effect");
  const silentFor = (url: string): number =>
    Number(new RegExp(`${url}: accepts connections, but has been silent for (\\S+) s`).exec(outcome)?.[1]);
  expect(silentFor(other.url)).toBeLessThan(silentFor(frozen.url));
});

test.each<[string, FakeAnswer]>([
  ["a broken connection", { instead: "break" }],
  ["the 503 of a proxy", { status: 503, body: "upstream connect error" }],
])("a change of the cluster is not repeated after %s: it may have been made", async (_failure, failure) => {
  // Either member may get the change: a command goes on with the next one if its read is slow.
  const answer = (question: string): FakeAnswer => (question.startsWith("GET") ? {} : failure);
  const [one, other] = [await fakeApi(answer), await fakeApi(answer)];
  const { status } = await rollcall("member", "remove", "n3", "-s", `${one.url},${other.url}`);
  expect(status).toBe(6);
  expect([...one.writes, ...other.writes]).toEqual(["DELETE /v1/cluster/members/n3"]);
});

test("a change without an idempotency key is not sent to a second member while the first is silent", async () => {
  const hang = (question: string): FakeAnswer => (question.startsWith("GET") ? {} : { instead: "hang" });
  const [one, other] = [await fakeApi(hang), await fakeApi(hang)];
  const { status } = await onFakeClock("member", "remove", "n3", "-s", `${one.url},${other.url}`);
  expect(status).toBe(6);
  expect([...one.writes, ...other.writes]).toEqual(["DELETE /v1/cluster/members/n3"]);
});

test("a change of the cluster that every member refuses is not tried again", async () => {
  const refuse = (question: string): FakeAnswer =>
    question.startsWith("GET")
      ? {}
      : { status: 503, body: { detail: "n9 does not answer", outcome: "not_applied" } };
  const [one, other] = [await fakeApi(refuse), await fakeApi(refuse)];
  const urls = ["--peer-url", "http://127.0.0.1:1", "--client-url", "http://127.0.0.1:2"];
  const { status, noted } = await rollcall("member", "add", "n9", ...urls, "-s", `${one.url},${other.url}`);
  expect(status).toBe(5);
  expect(noted).toContain("n9 does not answer");
  expect([one.writes.length, other.writes.length]).toEqual([1, 1]);
});

test("members that are away or refuse are passed over; when all are away the command ends at once", async () => {
  const away = await nobody();
  const busy = await fakeApi(() => ({ status: 503, body: { detail: "busy" } }));
  const { url } = await fakeApi(() => namespaces("right"));
  expect((await rollcall("namespaces", "-s", `${away},${busy.url},${url}`)).status).toBe(0);
  const alone = await rollcall(...clear, "-s", away);
  expect(alone.status).toBe(5);
  expect(alone.noted).toContain(
    `No member answers (${away}: connection refused). If the cluster is running, give its address: --server`,
  );
});

test("a command that gets no answer says what is wrong while it waits", async () => {
  const { url } = await fakeApi(() => ({ instead: "hang" }));
  const { status, noted } = await onFakeClock("namespaces", "-s", url, "--timeout", "2s");
  expect(status).toBe(5);
  expect(noted).toMatch(/^No answer yet; waiting up to 2 s .*\nNo member answers .*accepts connections, but/);
});

test("doctor gives up on a silent member after --timeout", async () => {
  const { url } = await fakeApi(() => ({ instead: "hang" }));
  const { noted } = await onFakeClock("doctor", "-s", url, "--timeout", "2s");
  expect(noted).toMatch(/No member answers .* silent for [23](\.\d)? s/);
});

test("a slow command does not say that no member answers, when a member only wants a token", async () => {
  const { url } = await fakeApi((question) =>
    question === "GET /v1/sign-in"
      ? { instead: "hang" }
      : { status: 401, body: { detail: "Send `Authorization: Bearer TOKEN`." } },
  );
  const { noted } = await onFakeClock("login", "-s", url, "--timeout", "2s");
  expect(noted).toContain("No answer yet");
  expect(noted).not.toContain("needs a token");
});

test("a command that asks for several things says once why it waits", async () => {
  const { url } = await fakeApi(() => ({ instead: "hang" }));
  const { noted } = await onFakeClock("explain", "web", "-s", url, "--timeout", "2s");
  expect(noted.match(/No answer yet/g)).toHaveLength(1);
});

test("a registry below a path of a shared host is asked there", async () => {
  const { url, asked } = await fakeApi(() => namespaces("right"));
  expect((await rollcall("namespaces", "-s", `${url}/registry/`)).printed).toContain("right");
  expect(asked).toEqual(["GET /registry/v1/namespaces"]);
});

test("a proxy that does not reach a member is named, with what to look at", async () => {
  const { url } = await fakeApi(() => ({ status: 502, body: "<html>" }));
  for (const command of ["doctor", "services"]) {
    const { status, noted } = await rollcall(command, "-s", url);
    expect(status).toBe(1);
    expect(noted).toContain(`${url}: a proxy answers with status 502, because it does not reach a member`);
  }
});

test("what is not a Rollcall member is told", async () => {
  const { url } = await fakeApi(() => ({ body: "<html>" }));
  const { status, noted } = await rollcall("namespaces", "-s", url);
  expect(status).toBe(1);
  expect(noted).toBe(`rollcall: ${url}: the server there is not a Rollcall member\n`);
});

test("a write that is redirected had no effect", async () => {
  const { url } = await fakeApi((question) => (question.startsWith("GET") ? {} : { status: 308, body: "" }));
  const { status, noted } = await rollcall(...clear, "-s", url);
  expect(status).not.toBe(6);
  expect(noted).not.toContain("may have taken effect");
});

test("a member that does not know a parameter is said to run an older release", async () => {
  const errors = [{ pointer: "contains", detail: "is not a known parameter; known are prefix, limit" }];
  const old = await fakeApi(() => ({ status: 400, body: { code: "invalid_argument", errors } }));
  const { status, noted } = await rollcall("keys", "list", "etcd", "--contains", "a", "-s", old.url);
  expect([status, noted]).toEqual([1, expect.stringContaining(`${old.url} runs an older release`)]);
});
