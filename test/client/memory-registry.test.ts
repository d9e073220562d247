// A registry without a cluster: fixed addresses, and a program that runs alone.

import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../src/client/registry.ts";
import { startProvider } from "../support/targets/http-provider.ts";

function start(addresses: Record<string, string | readonly string[]>): Registry {
  const registry = new Registry({ addresses, deregisterOnExit: false });
  onTestFinished(() => registry.close());
  return registry;
}

test("fixed addresses are called as a registered service is", async () => {
  const [a, b] = [await startProvider("a"), await startProvider("b")];
  const urls = [a, b].map(({ port }) => `http://127.0.0.1:${port}`);
  const registry = start({ one: urls[0] ?? "", both: urls });
  expect(await (await registry.service("one").fetch("/")).text()).toBe("a");
  const both = registry.service("both", { policy: "roundRobin" });
  const names = [await both.fetch("/"), await both.fetch("/")].map((response) => response.text());
  expect((await Promise.all(names)).toSorted()).toEqual(["a", "b"]);
});

test.each([
  { url: "https://api.example.com", expected: "https://api.example.com:443" },
  { url: "http://[::1]:8080", expected: "http://[::1]:8080" },
])("the address $url is $expected", async ({ url, expected }) => {
  const service = await start({ api: url }).service("api").ready();
  expect(service.pick().url).toBe(expected);
});

test("what a program registers it finds itself, and elects itself", async () => {
  const registry = start({});
  const registration = await registry.register({ service: "echo", port: 8080 });
  const echo = await registry.service("echo").ready();
  expect(echo.pick().url).toBe("http://127.0.0.1:8080");
  await registration.update({ status: "draining" });
  await expect.poll(() => echo.instances).toEqual([]);
  expect((await registry.discover("echo", { status: "any" })).instances).toHaveLength(1);
  expect((await registry.elect("nightly")).signal.aborted).toBe(false);
  expect((await registry.instance(registration)).status).toBe("draining");
});
