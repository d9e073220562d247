/** Lists, watches and exports, against a server that sends what the test chooses. `compatibility/links/` has the real one. */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { parseAddress } from "../../src/links/address.ts";
import { KubernetesExport } from "../../src/links/sides/kubernetes-export.ts";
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
  const namespace = { status: 200 };
  const server = createServer(({ url = "" }, response) => {
    if (url.startsWith("/api/v1/namespaces/")) return void response.writeHead(namespace.status).end();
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
  return { at: `127.0.0.1:${(server.address() as AddressInfo).port}`, pages, namespace, nextWatch };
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

test.for([
  [404, "Kubernetes has no namespace shop"],
  [403, "It is not known whether"],
] as const)("a link to an empty namespace that responds with %i is not in sync", async ([status, why]) => {
  const server = await apiServer([]);
  server.namespace.status = status;
  const { link } = await linkTo(server);
  const state = () => expect.poll(() => statusOf(link));
  await state().toMatchObject({
    state: "incomplete",
    report: { missingRights: [expect.stringContaining(why)] },
  });
  server.namespace.status = 200;
  await state().toMatchObject({ state: "in sync" });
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

/** Stores the Service `web` and one slice, by their kind. */
async function storingServer() {
  const objects = new Map<string, object>();
  const respond = (method: string, kind: string, body: string): object | undefined => {
    const present = objects.get(kind);
    if (method === "GET" && kind === "services") return present;
    if (method === "GET") return { metadata: { resourceVersion: "1" }, items: present ? [present] : [] };
    if (method === "DELETE") return objects.delete(kind) ? {} : undefined;
    const given = JSON.parse(body) as { metadata: object };
    const metadata = { name: "web", uid: kind, resourceVersion: "1", ...given.metadata };
    return objects.set(kind, { ...given, metadata }).get(kind);
  };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const kind = request.url?.includes("/endpointslices") ? "endpointslices" : "services";
      const result = respond(request.method ?? "", kind, body);
      return response.writeHead(result ? 200 : 404).end(JSON.stringify(result ?? {}));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { at: `127.0.0.1:${(server.address() as AddressInfo).port}`, objects };
}

test.for([
  ["stays if it is exported, and so keeps its cluster IP", ["web"], {}, ["services"]],
  ["goes if it is no longer exported", [], {}, []],
  ["stays if somebody has given it a selector", [], { spec: { selector: { app: "web" } } }, ["services"]],
  [
    "stays if it is not the link's own",
    [],
    { metadata: { name: "web", uid: "other", resourceVersion: "2" } },
    ["services"],
  ],
] as const)("a Service whose last instance leaves %s", async ([, exported, change, left]) => {
  const { at, objects } = await storingServer();
  const address = parseAddress(`kubernetes+plain://${at}/shop`);
  const side = new KubernetesExport(
    { address, tls: {}, user: "", secret: async () => null },
    "shop@test",
    new Set(exported),
  );
  onTestFinished(() => side.close());
  const { signal } = new AbortController();
  const copyAt = (host: string) => {
    const value = {
      service: "web",
      id: host,
      host,
      port: 80,
      weight: 1,
      tags: [],
      metadata: {},
      status: "up",
    } as const;
    return { id: host, value, digest: "", owner: "this link", version: "" } as const;
  };
  const [first, last] = [copyAt("10.0.0.1"), copyAt("10.0.0.2")];
  await side.put(
    [first, last].map((copy) => ({ copy, present: undefined })),
    signal,
  );
  await side.remove([first], signal);
  expect([...objects.keys()]).toEqual(["services", "endpointslices"]);

  objects.set("services", { ...objects.get("services"), ...change });
  expect(await side.remove([last], signal)).toEqual([null]);
  expect([...objects.keys()]).toEqual(left);
});
