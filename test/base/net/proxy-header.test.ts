import { expect, test } from "vitest";
import { readProxyHeader } from "../../../src/base/net/proxy-header.ts";

const binary = (hex: string): Buffer =>
  Buffer.from(`0d0a0d0a000d0a515549540a${hex.replaceAll(" ", "")}`, "hex");
const ipv6 = "fd000000000000000000000000000007";

test.for([
  ["version 1", Buffer.from("PROXY TCP4 10.0.0.7 10.0.0.1 50000 7401\r\n"), "10.0.0.7"],
  ["version 1 with IPv6", Buffer.from("PROXY TCP6 fd00::7 fd00::1 50000 7401\r\n"), "fd00::7"],
  ["version 1 without a client", Buffer.from("PROXY UNKNOWN\r\n"), null],
  ["version 2", binary("21 11 000c 0a000007 0a000001 c350 1ce9"), "10.0.0.7"],
  ["version 2 with IPv6", binary(`21 21 0024 ${ipv6} ${"00".repeat(16)} c350 1ce9`), "fd00::7"],
  ["version 2 with an extension", binary("21 11 0010 0a000007 0a000001 c350 1ce9 04 0001 00"), "10.0.0.7"],
  ["version 2 for a health check", binary("20 11 000c 0a000007 0a000001 c350 1ce9"), null],
  ["version 2 without a family", binary("21 00 0000"), null],
] as const)("a header of %s is read once its last byte has arrived", ([, header, address]) => {
  for (let length = 1; length < header.length; length++)
    expect(readProxyHeader(header.subarray(0, length))).toBe("incomplete");
  const more = Buffer.concat([header, Buffer.from("GET / HTTP/1.1\r\n")]);
  expect(readProxyHeader(more)).toEqual({ length: header.length, address });
});

test.for([
  ["a host name", Buffer.from("PROXY TCP4 shop 10.0.0.1 1 2\r\n")],
  ["an address of the other family", Buffer.from("PROXY TCP4 fd00::7 fd00::1 1 2\r\n")],
  ["no ports", Buffer.from("PROXY TCP4 10.0.0.7 10.0.0.1\r\n")],
  ["no end", Buffer.from("PROXY UNKNOWN ".padEnd(107, "x"))],
  ["an unknown command", binary("22 11 000c")],
  ["too few bytes for its addresses", binary("21 11 0004 0a000007")],
  ["a length beyond the limit", binary("21 11 ffff")],
] as const)("a header with %s is invalid", ([, header]) => {
  expect(readProxyHeader(header)).toBe("invalid");
});

test("the first bytes of other protocols are no header", () => {
  for (const begin of ["PRI * HTTP/2.0", "PROPFIND /", "PUT /", "\r\nGET /", "\u0016", "ruok", "\0"])
    expect(readProxyHeader(Buffer.from(begin)), begin).toBe("absent");
});
