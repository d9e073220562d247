/** The same random requests to Eureka's server and to Rollcall must get the same responses. */

import * as fc from "fast-check";
import { expect, test, type TestContext } from "vitest";
import { idOf, postedInstance, type PostedInstance } from "../../protocols/eureka/instances.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { checkProperty } from "../../support/property.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { build, startServers } from "../clients.ts";

const runs = Number(process.env["RUNS"] ?? 100);

/** What a client or a script does after the first registration. */
const step = fc.oneof(
  fc.record({
    kind: fc.constant("register" as const),
    status: fc.constantFrom("UP", "DOWN", "STARTING"),
    laterMs: fc.constantFrom(-1, 0, 1),
  }),
  fc.record({ kind: fc.constant("heartbeat" as const), laterMs: fc.constantFrom(-1, 0, 1) }),
  fc.record({
    kind: fc.constant("metadata" as const),
    query: fc.constantFrom("zone=z2", "zone=", "team=a%20b&team=c", "version=2&empty=", "rollcall.x=1"),
  }),
  fc.record({ kind: fc.constant("out of service" as const), isLifted: fc.boolean() }),
  fc.record({ kind: fc.constant("cancel" as const) }),
);

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

test("random requests get the responses that Eureka gives", { timeout: 3_600_000 }, async (context) => {
  const [theirs, { addresses }] = await Promise.all([
    startEureka(context),
    startServers(null, {
      withoutTokens: "the real server gets the same requests, and has no authentication",
    }),
  ]);
  let run = 0;
  const story = fc.tuple(postedInstance, fc.array(step, { maxLength: 8 }));
  await checkProperty("eureka/differential", runs, story, async ([instance, steps]) => {
    run += 1;
    const [expected, found] = await Promise.all(
      [theirs, addresses[0]!].map((address) => responsesTo(address, `APP${run}`, instance, steps)),
    );
    expect(found).toEqual(expected);
  });
});

async function startEureka(context: TestContext): Promise<string> {
  const command = build(context, "eureka/server");
  const [port] = await freePorts(1);
  new ShellProcess(`${command} ${port}`);
  const answers = async (): Promise<boolean> => (await fetch(`http://127.0.0.1:${port}/eureka/apps`)).ok;
  await waitFor(answers, { what: "Eureka answers" });
  return `127.0.0.1:${port}`;
}

async function responsesTo(
  address: string,
  app: string,
  first: PostedInstance,
  steps: readonly Step[],
): Promise<unknown[]> {
  const responses: unknown[] = [];
  const ask = async (method: string, path: string, body?: object): Promise<void> => {
    const response = await fetch(`http://${address}/eureka${path}`, {
      method,
      headers: { Accept: "application/json", "Content-Type": "application/json" },
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    const content = method === "GET" && response.ok ? JSON.parse(text, comparable) : null;
    responses.push({ request: `${method} ${path}`, status: response.status, content });
  };
  const id = encodeURIComponent(idOf(first));
  const path = `/apps/${app}/${id}`;
  const read = async (): Promise<void> => {
    for (const one of [path, `/instances/${id}`, `/apps/${app.toLowerCase()}`, "/apps"])
      await ask("GET", one);
  };
  const register = (changes: object): Promise<void> =>
    ask("POST", `/apps/${app}`, { instance: { ...first, app, ...changes } });
  const dirtyAt = (laterMs: number): number => 1_797_526_069_921 + laterMs;

  await register({});
  await read();
  await ask("DELETE", path);
  await register({ status: "UP", lastDirtyTimestamp: dirtyAt(0) });
  for (const one of steps) {
    if (one.kind === "register")
      await register({ status: one.status, lastDirtyTimestamp: dirtyAt(one.laterMs) });
    if (one.kind === "heartbeat") await ask("PUT", `${path}?lastDirtyTimestamp=${dirtyAt(one.laterMs)}`);
    if (one.kind === "metadata") await ask("PUT", `${path}/metadata?${one.query}`);
    if (one.kind === "out of service") {
      await ask("PUT", `${path}/status?value=OUT_OF_SERVICE`);
      await read();
      await ask("DELETE", one.isLifted ? `${path}/status?value=UP` : path);
    }
    if (one.kind === "cancel") await ask("DELETE", path);
    await read();
  }
  await ask("DELETE", path);
  return responses;
}

/** Drops the server's own clock and version, and `actionType`, which clients read only in a delta. */
function comparable(key: string, value: unknown): unknown {
  return /Timestamp$|^versions__delta$|^actionType$/.test(key) ? undefined : value;
}
