import { createServer } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryRegistry } from "../../../src/client/memory-registry.ts";
import { Registry } from "../../../src/client/registry.ts";
import { HandClock } from "../../support/time/hand-clock.ts";

function start(servers = "http://127.0.0.1:1") {
  const clock = new HandClock();
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const registry = new Registry(
    { servers, deregisterOnExit: false },
    { clock, transport: new MemoryRegistry() },
  );
  onTestFinished(() => registry.close().then(() => warn.mockRestore()));
  return { clock, registry, warnings: () => warn.mock.calls.map(([text]) => String(text)) };
}

test("the error of health is shown once, and again after a recovery", async () => {
  const { clock, registry, warnings } = start();
  let asked = 0;
  const health = (): boolean => {
    asked += 1;
    if (asked === 3) return true;
    throw new Error(`pool exhausted ${asked}`);
  };
  await registry.register({ service: "orders", host: "10.0.0.7", health });
  await expect.poll(() => clock.advance(5_000).then(() => asked)).toBeGreaterThan(5);
  expect(warnings().map((text) => /pool exhausted \d+/.exec(text)?.[0])).toEqual([
    "pool exhausted 1",
    "pool exhausted 4",
  ]);
});

test.for([
  { member: "10.0.0.1", host: undefined, count: 1 },
  { member: "10.0.0.1", host: "127.0.0.1", count: 0 },
  { member: "localhost", host: undefined, count: 0 },
])(
  "a server on loopback, with the host $host and a member at $member, causes $count warnings",
  async ({ member, host, count }) => {
    const { registry, warnings } = start(`http://${member}:7401`);
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    const self = await registry.register({ service: "orders", server, ...(host !== undefined && { host }) });
    await self.close();
    expect(warnings().filter((text) => text.includes("only on loopback"))).toHaveLength(count);
  },
);
