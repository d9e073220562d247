/** Ordinary accidents of a link to a real kube-apiserver. The tests write what its controllers would. */

import { readFileSync } from "node:fs";
import { expect, test, type TestContext } from "vitest";
import { removeLink } from "../../../src/links/operations.ts";
import { recordFor } from "../../../src/links/record.ts";
import { defaultSettings } from "../../../src/links/settings.ts";
import { linkContext, startLink, statusOf } from "../../links/in-process.ts";
import { serve } from "../../protocols/native/harness.ts";
import { startKubernetes, type Json } from "./kube-apiserver.ts";

const slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const web = "/api/v1/namespaces/default/services/web";

async function linked(context: TestContext) {
  const [{ ask, caFile, url }, home] = await Promise.all([startKubernetes(context), serve()]);
  const credentials = { tls: { ca: readFileSync(caFile) }, user: "", secret: async () => "admin-token" };
  const link = linkContext(home.url, "shop", { credentials });
  const settings = { ...defaultSettings, url, exports: { web: "web" } };
  const { stop } = startLink(link, settings);
  const remove = async (): Promise<void> => {
    await stop();
    const { signal } = context;
    await removeLink(link, await recordFor(link.registry, "shop", settings, signal), {
      isHereOnly: false,
      signal,
    });
  };
  const register = (id: string, host: string, more = {}) =>
    home.register(id, { host, port: 80, ttlMs: 600_000, ...more });
  const ready = async (): Promise<string[]> =>
    (await ask("GET", `${slices}?labelSelector=kubernetes.io/service-name=web`)).items
      .flatMap((one: Json) => one.endpoints)
      .flatMap((one: Json) => (one.conditions.ready ? one.addresses : []))
      .sort();
  await register("a", "10.0.0.1");
  await expect.poll(ready).toEqual(["10.0.0.1"]);
  return { ask, link, register, ready, remove };
}

test("an exported Service that gets a selector keeps its pods, and outlives the link", async (context) => {
  const { ask, register, ready, remove } = await linked(context);
  const { metadata, spec } = await ask("GET", web);
  const adopted = await ask("PUT", web, { metadata, spec: { ...spec, selector: { app: "web" } } });
  const labels = {
    ...metadata.labels,
    "kubernetes.io/service-name": "web",
    "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
  };
  await ask("POST", slices, {
    metadata: { name: "web-pods", labels },
    addressType: "IPv4",
    ports: [{ name: "main", port: 80 }],
    endpoints: [{ addresses: ["10.1.0.1"], conditions: { ready: true } }],
  });
  await register("b", "10.0.0.2");
  await expect.poll(ready).toEqual(["10.0.0.1", "10.0.0.2", "10.1.0.1"]);

  await remove();
  expect(await ready()).toEqual(["10.1.0.1"]);
  expect(await ask("GET", web)).toEqual(adopted);
});

test("a drain arrives after somebody has replaced the Service, but no new provider does", async (context) => {
  const { ask, link, register, ready } = await linked(context);
  await ask("PUT", web, { metadata: { name: "web" }, spec: (await ask("GET", web)).spec });
  await register("b", "10.0.0.2");
  await expect.poll(() => statusOf(link)).toMatchObject({ state: "incomplete" });
  await register("a", "10.0.0.1", { status: "draining" });
  await expect.poll(ready).toEqual([]);
});

test("an IPv6 address is exported in whichever spelling it was registered", async (context) => {
  const { link, register, ready } = await linked(context);
  for (const [i, host] of ["fd00:0:0:0:0:0:0:1", "FD00::2", "::ffff:10.0.0.3"].entries())
    await register(`b${i}`, host);
  await expect.poll(ready).toEqual(["10.0.0.1", "10.0.0.3", "fd00::1", "fd00::2"]);
  await expect.poll(() => statusOf(link)).toMatchObject({ state: "in sync" });
});
