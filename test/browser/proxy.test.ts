import { expect, test } from "vitest";
import { serve } from "../protocols/native/harness.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";
import { startProxy } from "./proxy.ts";

useBrowser();

test("the console works below a path of a proxy, over http and with another host name", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { port, register } = await serve({ allowedHosts: ["registry.test"] });
  await register("a1");
  // It has a Host of its own, as nginx does.
  const proxy = await startProxy(({ url: path = "" }) =>
    path.startsWith("/registry/")
      ? { port, path: path.slice("/registry".length), host: `127.0.0.1:${port}` }
      : null,
  );
  const url = `http://registry.test:${proxy}/registry`;
  await page.goto(`${url}/#/services/default/web`);
  await page.getByRole("button", { name: /^a1/ }).click();
  await page.getByRole("button", { name: "Drain" }).click();
  await expectShown(page.getByText(/^Done/));
  await page.goto(`${url}/`);
  await page.getByRole("link", { name: "Manual", exact: true }).click();
  await page.getByRole("article").getByRole("link", { name: "Members", exact: true }).click();
  await expectShown(page.getByRole("heading", { name: "Replace a member" }));
  await page.goto(`${url}/docs`);
  await expectShown(page.getByRole("heading", { name: "Rollcall: the HTTP API" }));
});

test("a page whose host name suddenly leads to a member (DNS rebinding) cannot use it, whatever headers it sets", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { port } = await serve();
  // The first answer is the page of the attacker. After that, the same name leads to the member.
  const attacker = await startProxy(({ url: path = "" }) => (path === "/" ? null : { port, path }));
  await page.goto(`http://attacker.test:${attacker}/`);
  const statuses = await page.evaluate(async () => {
    const headers = { "Accept-Language": "", "User-Agent": "curl/8.0" };
    const attempts = [
      fetch("/v1/services"),
      fetch("/v1/services", { headers, referrerPolicy: "no-referrer" }),
      fetch("/v1/services/web/instances/a1/drain", {
        method: "POST",
        headers,
        referrerPolicy: "no-referrer",
      }),
    ];
    return (await Promise.all(attempts)).map(({ status }) => status);
  });
  expect(statuses).toEqual([403, 403, 403]);
});
