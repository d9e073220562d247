import type { NetworkInterfaceInfo } from "node:os";
import { expect, test } from "vitest";
import { interfaceAddress, ownAddress } from "../../../src/client/provider/own-address.ts";

const address = (text: string): NetworkInterfaceInfo =>
  ({ address: text, family: text.includes(":") ? "IPv6" : "IPv4" }) as NetworkInterfaceInfo;

test.each([
  { interfaces: { docker0: ["172.17.0.1"], eth0: ["10.0.0.7"] }, expected: "10.0.0.7" },
  { interfaces: { eth0: ["169.254.3.4"], wlan0: ["10.0.0.7"] }, expected: "10.0.0.7" },
  { interfaces: { lo: ["127.0.0.1", "::1"], eth0: ["fe80::1", "2001:db8::7"] }, expected: "2001:db8::7" },
  { interfaces: { eth0: ["2001:db8::7", "10.0.0.7"] }, expected: "10.0.0.7" },
  { interfaces: { docker0: ["172.17.0.1"] }, expected: "172.17.0.1" },
  { interfaces: { lo: ["127.0.0.1"] }, expected: undefined },
])("of $interfaces others reach $expected", ({ interfaces, expected }) => {
  const listed = Object.entries(interfaces).map(([name, texts]) => [name, texts.map(address)]);
  expect(interfaceAddress(Object.fromEntries(listed) as never)).toBe(expected);
});

test("there is always an address, also when the registry is on this machine or has no name", async () => {
  expect(await ownAddress(["http://127.0.0.1:7401", "http://[::1]:7401"])).toMatch(/^[\da-f.:]+$/);
  expect(await ownAddress([])).toMatch(/^[\da-f.:]+$/);
});
