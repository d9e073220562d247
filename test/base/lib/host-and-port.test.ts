import { expect, test } from "vitest";
import { hostAndPort, hostOfUrl, parseHostAndPort } from "../../../src/base/lib/host-and-port.ts";

test.each([
  ["10.0.0.7:80", "10.0.0.7"],
  ["web.example.com:80", "web.example.com"],
  ["[::1]:80", "::1"],
])("%s is read and written again", (text, host) => {
  expect(parseHostAndPort(text)).toEqual({ host, port: 80 });
  expect(hostAndPort({ host, port: 80 })).toBe(text);
  expect(hostOfUrl(`http://${text}/path`)).toBe(host);
});

test("a host that has brackets already gets no second pair", () => {
  expect(hostAndPort({ host: "[::1]", port: 80 })).toBe("[::1]:80");
});

test.each(["", "web", ":80", "web:", "web:65536", "::1:80", "[::1]", "[[::1]]:80"])(
  "%j is not a host and a port",
  (text) => expect(parseHostAndPort(text)).toBeNull(),
);
