import { expect, test, vi } from "vitest";
import { serverUrls } from "../../../src/base/lib/server-urls.ts";
import { Registry } from "../../../src/client/registry.ts";
import { rollcall } from "../../cli/commands.ts";
import { servedMember } from "../../cli/served-member.ts";

test("an address without a scheme means http, and blanks and repeats do not count", () => {
  const urls = ["http://n1:7401", "https://n2/prefix", "http://[::1]:7401"];
  expect(serverUrls(" n1:7401, https://n2/prefix,,http://n1:7401,[::1]:7401,")).toEqual(urls);
  expect(serverUrls(urls)).toEqual(urls);
});

test.each(["", " , ", "http://", "http:///path", "ftp://n1", "n1:7401 n2:7401"])("%j is refused", (text) => {
  expect(() => serverUrls(text)).toThrow("such as http://HOST:7401");
});

test("the client and the command line take the same ROLLCALL_SERVER", async () => {
  const { url } = await servedMember();
  vi.stubEnv("ROLLCALL_SERVER", ` ${new URL(url).host},`);
  await using registry = new Registry();
  expect((await registry.discover("web")).instances).toEqual([]);
  expect((await rollcall("services")).status).toBe(0);
});
