import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serve } from "../protocols/native/harness.ts";
import { expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();

/**
 * Passes requests on to this port, with the path and the Host that `change` gives. Resolves with the port of the proxy.
 */
async function proxyTo(
  port: number,
  change: (path: string, host: string) => { readonly path: string; readonly host: string } | null,
): Promise<number> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url = "" } = incoming;
    const changed = change(url, headers.host ?? "");
    if (changed === null) return void outgoing.setHeader("Content-Type", "text/html").end("<p>Hello</p>");
    const { path, host } = changed;
    const passedOn = request({ port, method, path, headers: { ...headers, host } }, (answer) => {
      outgoing.writeHead(answer.statusCode ?? 0, answer.headers);
      answer.pipe(outgoing);
    });
    passedOn.on("error", () => outgoing.destroy());
    incoming.pipe(passedOn);
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    proxy.closeAllConnections();
    proxy.close();
  });
  return (proxy.address() as AddressInfo).port;
}

test("the console works below a path of a proxy, over http and with another host name", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { port, register } = await serve({ allowedHosts: ["registry.test"] });
  await register("a1");
  // It has a Host of its own, as nginx does.
  const proxy = await proxyTo(port, (path) =>
    path.startsWith("/registry/")
      ? { path: path.slice("/registry".length), host: `127.0.0.1:${port}` }
      : null,
  );
  const url = `http://registry.test:${proxy}/registry`;
  await page.goto(`${url}/#/services/default/web`);
  await page.getByRole("button", { name: /^a1/ }).click();
  await page.getByRole("button", { name: "Drain" }).click();
  await expectShown(page.getByText(/^Done after/));
  await page.goto(`${url}/`);
  await page.getByRole("link", { name: "Manual", exact: true }).click();
  await page.getByRole("article").getByRole("link", { name: "Operations" }).click();
  await expectShown(page.getByRole("heading", { name: "Replace a member" }));
  await page.goto(`${url}/docs`);
  await expectShown(page.getByRole("heading", { name: "Rollcall: the HTTP API" }));
});

test("a page whose host name suddenly leads to a member (DNS rebinding) cannot use it, whatever headers it sets", async (context) => {
  const page = await openPage(context, { mayFail: true });
  const { port } = await serve();
  // The first answer is the page of the attacker. After that, the same name leads to the member.
  const attacker = await proxyTo(port, (path, host) => (path === "/" ? null : { path, host }));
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
