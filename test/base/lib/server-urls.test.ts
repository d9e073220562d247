import { expect, test, vi } from "vitest";
import { serverUrls } from "../../../src/base/lib/server-urls.ts";
import { Registry } from "../../../src/client/registry.ts";
import { rollcall } from "../../cli/commands.ts";
import { fakeApi } from "../../cli/fake-api.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { rollcall as command } from "../../support/machine/command.ts";
import { needs } from "../../support/needs.ts";
import { servedMember } from "../../cli/served-member.ts";

test("an address without a scheme means http, and blanks and repeats do not count", () => {
  const urls = ["http://n1:7401", "https://n2/prefix", "http://[::1]:7401"];
  expect(serverUrls(" n1:7401, https://n2/prefix,,http://n1:7401,[::1]:7401,")).toEqual(urls);
  expect(serverUrls(urls)).toEqual(urls);
});

test.each(["", " , ", "http://", "http:///path", "ftp://n1", "n1:7401 n2:7401"])("%j is refused", (text) => {
  expect(() => serverUrls(text)).toThrow("such as http://HOST:7401");
});

test("with a CA, an address without a scheme means https, and http is refused", () => {
  expect(serverUrls("n1:7401,https://n2", "--ca-file")).toEqual(["https://n1:7401", "https://n2"]);
  expect(() => serverUrls("n1:7401,http://n2", "--ca-file")).toThrow("http://n2 without TLS");
});

test.for([
  ["services -s HOST", 5],
  ["services -s http://HOST", 2],
  ["agent -s http://HOST", 2],
  ["links run old consul://127.0.0.1:1 --keys a --gateway consul://HOST -s HOST", 2],
] as const)("with a CA, %s sends no request without TLS", async ([line, status], context) => {
  needs(context, "openssl");
  const plain = await fakeApi(() => ({}));
  const words = line.replaceAll("HOST", new URL(plain.url).host).split(" ");
  const ended = await command([
    ...words,
    "--token",
    "secret",
    "--ca-file",
    certificatesFor("n1").file("ca.crt"),
  ]);
  expect(ended.status, ended.stderr).toBe(status);
  expect(plain.asked).toEqual([]);
});

test("the client and the command line take the same ROLLCALL_SERVER", async () => {
  const { url } = await servedMember();
  vi.stubEnv("ROLLCALL_SERVER", ` ${new URL(url).host},`);
  await using registry = new Registry();
  expect((await registry.discover("web")).instances).toEqual([]);
  expect((await rollcall("services")).status).toBe(0);
});
