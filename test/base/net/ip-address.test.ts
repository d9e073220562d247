import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesOfIp, canonicalIp, ipOfBytes, isLoopback, remoteIp } from "../../../src/base/net/ip-address.ts";
import { checkProperty } from "../../support/property.ts";

test("every spelling of an IPv6 address has the text that a URL gives it", async () => {
  await checkProperty("ip-address", 2_000, fc.ipV6(), (ip) => {
    const canonical = new URL(`http://[${ip}]`).hostname.slice(1, -1);
    expect(canonicalIp(ip)).toBe(canonical);
    expect(ipOfBytes(bytesOfIp(ip)!)).toBe(canonical);
  });
});

test("a zone is dropped, and a host name is no address", () => {
  expect(canonicalIp("fe80:0::1%br-0.5")).toBe("fe80::1");
  expect(bytesOfIp("10.0.0.5")?.toString("hex")).toBe("0a000005");
  expect([canonicalIp("web"), canonicalIp("0x7f.1"), bytesOfIp("web")]).toEqual([null, null, null]);
});

test("an IPv4 client of a dual-stack socket has its IPv4 address", () => {
  const reported = ["::ffff:10.0.0.7", "fe80::1%eth0", "::1", undefined];
  expect(reported.map((remoteAddress) => remoteIp({ remoteAddress }))).toEqual([
    "10.0.0.7",
    "fe80::1",
    "::1",
    "",
  ]);
});

test("loopback is recognised in every spelling, and in no host name but localhost", () => {
  const hosts = ["localhost", "127.0.0.2", "0:0::1", "::ffff:127.0.0.1", "127.example.com", "10.0.0.1"];
  expect(hosts.filter(isLoopback)).toEqual(hosts.slice(0, 4));
});
