/** Lists and watches, against a server that sends what the test chooses. `compatibility/links/` has the real one. */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serve } from "../protocols/native/harness.ts";
import { linkContext, listed, startLink, statusOf } from "./in-process.ts";

function slice(name: string, host: string, ports = ["http"]) {
  return {
    metadata: { name, uid: name, resourceVersion: "2", labels: { "kubernetes.io/service-name": name } },
    addressType: "IPv4",
    ports: ports.map((port, i) => ({ name: port, port: 80 + i })),
    endpoints: [{ addresses: [host] }],
  };
}

const line = (type: string, object: object): string => `${JSON.stringify({ type, object })}\n`;
const bookmark = line("BOOKMARK", { metadata: { resourceVersion: "7" } });

/** A page is its slices, or the status of its failure. */
async function apiServer(...pages: (readonly object[] | number)[]) {
  const watches: ServerResponse[] = [];
  const server = createServer(({ url = "" }, response) => {
    const query = new URLSearchParams(url.split("?")[1]);
    if (query.has("watch")) return void watches.push(response);
    const index = Number(query.get("continue"));
    const items = pages[index];
    if (typeof items === "number") return void response.writeHead(items).end();
    const metadata = { resourceVersion: "1", continue: index + 1 < pages.length ? String(index + 1) : "" };
    response.end(JSON.stringify({ metadata, items }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const nextWatch = async (): Promise<ServerResponse> => {
    await expect.poll(() => watches.length).toBeGreaterThan(0);
    return watches.shift()!;
  };
  return { at: `127.0.0.1:${(server.address() as AddressInfo).port}`, pages, nextWatch };
}

async function linkTo(...servers: readonly { at: string }[]) {
  const link = linkContext((await serve()).url, "shop");
  startLink(link, { url: `kubernetes+plain://${servers.map(({ at }) => at).join(",")}/shop` });
  return { link, expectIn: (service: string) => expect.poll(() => listed(link, service)) };
}

test("an expired watch leads to a new list, which counts only with all of its pages", async () => {
  const server = await apiServer([], [slice("web", "10.1.0.1")]);
  const { link, expectIn } = await linkTo(server);
  await expectIn("web").toHaveLength(1);

  server.pages[1] = 410;
  (await server.nextWatch()).end(line("ERROR", { code: 410, message: "too old resource version: 1 (9)" }));
  await expect.poll(async () => (await statusOf(link))?.report?.failures[0]?.reason).toMatch("status 410");
  expect(await listed(link, "web")).toHaveLength(1);
  server.pages[1] = [];
  await expectIn("web").toEqual([]);
});

test("a watch goes on from its last bookmark", async () => {
  const server = await apiServer([]);
  await linkTo(server);
  (await server.nextWatch()).end(bookmark);
  expect((await server.nextWatch()).req.url).toContain("resourceVersion=7");
});

test("a link leaves an API server that serves watches, but has lost its etcd", async () => {
  const [first, second] = [await apiServer([]), await apiServer([slice("web", "10.1.0.1")])];
  const { expectIn } = await linkTo(first, second);
  const watch = await first.nextWatch();
  first.pages[0] = 504;
  watch.end(bookmark);
  await expectIn("web").toHaveLength(1);
});

test("a watch that ends at once does not confirm the list", async () => {
  const server = await apiServer([slice("web", "10.1.0.1")]);
  const { link, expectIn } = await linkTo(server);
  await expectIn("web").toHaveLength(1);
  server.pages[0] = [];
  const afterEmptyWatch = async () => {
    (await server.nextWatch()).end();
    return listed(link, "web");
  };
  await expect.poll(afterEmptyWatch).toEqual([]);
});

test("a pod stays while one of two Services gives it the same name", async () => {
  const twin = slice("api-admin", "10.1.0.1");
  const server = await apiServer([slice("api", "10.1.0.1", ["admin", "http"]), twin]);
  const { link, expectIn } = await linkTo(server);
  await expectIn("api-admin").toHaveLength(1);
  const watch = await server.nextWatch();
  watch.write(line("DELETED", twin) + line("ADDED", slice("later", "10.1.0.2")));
  await expectIn("later").toHaveLength(1);
  watch.write(line("DELETED", slice("later", "10.1.0.2")));
  await expectIn("later").toEqual([]);
  expect(await listed(link, "api-admin")).toHaveLength(1);
});
