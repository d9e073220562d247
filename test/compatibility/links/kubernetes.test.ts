/** A link to a real kube-apiserver on loopback, with only the rights that the Helm chart grants. No controller runs. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { linkContext, startLink } from "../../links/in-process.ts";
import { linkGrants, startRollcall } from "../../links/move.ts";
import { ownFields, someOf } from "../../links/round-trip.ts";
import { serve } from "../../protocols/native/harness.ts";
import { checkProperty } from "../../support/property.ts";
import { startKubernetes, type Json } from "./kube-apiserver.ts";

const chart = fileURLToPath(new URL("../../../scripts/deploy/chart", import.meta.url));
const slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const services = "/api/v1/namespaces/default/services";

function chartWithLink(): readonly Json[] {
  const links = [
    { name: "shop", tokenSecret: "link", kubernetes: { namespace: "default", export: ["pay"] } },
  ];
  const values = ["--set-json", `links=${JSON.stringify(links)}`, "--show-only", "templates/links.yaml"];
  const made = execFileSync("helm", ["template", "rollcall", chart, "--namespace", "default", ...values], {
    encoding: "utf8",
  });
  return parseAllDocuments(made).map((document) => document.toJS());
}

function slice(
  name: string,
  service: string,
  ports: Record<string, number>,
  endpoints: Record<string, object>,
  more: object = {},
) {
  return {
    metadata: { name, labels: { "kubernetes.io/service-name": service, "rollcall-import": "true", ...more } },
    addressType: "IPv4",
    ports: Object.entries(ports).map(([portName, port]) => ({ name: portName, port })),
    endpoints: Object.entries(endpoints).map(([address, conditions]) => ({
      addresses: [address],
      conditions,
    })),
  };
}

test("labelled Services become instances, and chosen services become Services", async (context) => {
  const { ask, caFile, folder, url } = await startKubernetes(context);
  const home = await startRollcall(undefined, {
    link: linkGrants(),
    provider: { read: ["services"], write: ["services:pay", "services:taken", "services:big.rpc"] },
  });
  for (const object of chartWithLink()) {
    const group = object.apiVersion === "v1" ? "/api/v1" : `/apis/${object.apiVersion}`;
    await ask("POST", `${group}/namespaces/default/${object.kind.toLowerCase()}s`, object);
  }
  const { status } = await ask(
    "POST",
    "/api/v1/namespaces/default/serviceaccounts/rollcall-link-shop/token",
    { spec: {} },
  );
  writeFileSync(join(folder, "token"), status.token);
  const credentials = ["--remote-ca-file", caFile, "--remote-secret-file", join(folder, "token")];

  const call = (method: string, path: string, body?: object) =>
    fetch(`${home.url}/v1/services/${path}`, {
      method,
      headers: { authorization: "Bearer provider" },
      ...(body && { body: JSON.stringify(body) }),
    });
  const register = (service: string, id: string, host: string, port: number, more = {}) =>
    call("PUT", `${service}/instances/${id}`, { host, port, ttlMs: 600_000, ...more });
  const imported = async (service: string): Promise<readonly string[]> =>
    ((await (await call("GET", `${service}/instances?status=any`)).json()) as Json).instances.map(
      (one: Json) => `${one.id} ${one.status}`,
    );
  const exported = async (service: string): Promise<readonly string[]> => {
    const { items } = await ask("GET", `${slices}?labelSelector=kubernetes.io/service-name=${service}`);
    const endpoints = (one: Json) =>
      one.endpoints.map(
        ({ addresses, conditions }: Json) => `${addresses[0]} ${one.ports[0].port} ${conditions.ready}`,
      );
    return items.flatMap(endpoints).sort();
  };

  await ask(
    "POST",
    slices,
    slice("web-1", "web", { http: 80 }, { "10.1.0.1": {}, "10.1.0.2": { ready: false } }),
  );
  await ask("POST", slices, slice("web-2", "web", { http: 80 }, { "10.1.0.1": { ready: false } }));
  await ask(
    "POST",
    slices,
    slice("api-1", "api", { admin: 9, grpc: 90 }, { "10.1.0.3": {} }, { "rollcall-port": "grpc" }),
  );
  await ask(
    "POST",
    slices,
    slice("private-1", "private", { http: 80 }, { "10.1.0.4": {} }, { "rollcall-import": "no" }),
  );
  const taken = await ask("POST", services, { metadata: { name: "taken" }, spec: { ports: [{ port: 1 }] } });
  await register("pay", "a", "10.0.0.1", 8080);
  await register("pay", "b", "10.0.0.2", 8081, { status: "draining" });
  await register("pay", "c", "fd00::1", 8080);
  await register("pay", "named", "pay.example.com", 8080);
  await register("pay", "local", "127.0.0.1", 8080);
  await register("taken", "a", "10.0.0.1", 1);
  for (let i = 1; i <= 101; i += 1) await register("big.rpc", `b${i}`, `10.0.1.${i}`, 1);

  const link = home.link(
    `shop ${url} ${credentials.join(" ")} --export pay --export taken --export big.rpc=big --export web`,
  );
  await link.printed("incomplete");
  expect(await imported("web")).toEqual(["10.1.0.1:80 up", "10.1.0.2:80 down"]);
  expect(await Promise.all(["api", "api-admin", "private"].map(imported))).toEqual([
    ["10.1.0.3:90 up"],
    ["10.1.0.3:9 up"],
    [],
  ]);
  expect(await exported("pay")).toEqual(["10.0.0.1 8080 true", "10.0.0.2 8081 false", "fd00::1 8080 true"]);
  expect(await exported("big")).toHaveLength(101);
  expect(await ask("GET", `${services}/taken`)).toEqual(taken);
  await expect
    .poll(async () => (await home.status("shop")).report?.notes.items.map(({ why }) => why).sort())
    .toEqual([
      "Kubernetes has another Service named taken",
      "Kubernetes needs an IP address, and pay.example.com is a host name",
      "Kubernetes refuses the address 127.0.0.1:8080",
    ]);

  await ask(
    "PUT",
    `${slices}/web-1`,
    slice("web-1", "web", { http: 80 }, { "10.1.0.2": { ready: false, terminating: true } }),
  );
  await expect.poll(() => imported("web")).toEqual(["10.1.0.1:80 down", "10.1.0.2:80 draining"]);
  for (const name of ["web-1", "web-2"]) await ask("DELETE", `${slices}/${name}`);
  await expect.poll(() => imported("web")).toEqual([]);

  const { spec } = await ask("GET", `${services}/pay`);
  for (const id of ["a", "b", "c"]) await call("DELETE", `pay/instances/${id}`);
  await expect.poll(() => exported("pay")).toEqual([]);
  await register("pay", "d", "10.0.0.4", 9000);
  await expect.poll(() => exported("pay")).toEqual(["10.0.0.4 9000 true"]);
  expect((await ask("GET", `${services}/pay`)).spec).toEqual(spec);

  link.signal("SIGTERM");
  await link.ended();
  expect((await home.command("link", "remove", "shop", ...credentials)).stdout).toContain("with 104 copies");
  const names = async (path: string) =>
    (await ask("GET", path)).items
      .map(({ metadata }: Json) => metadata.name)
      .filter((name: string) => name !== "kubernetes");
  expect([await names(services), await names(slices)]).toEqual([["taken"], ["api-1", "private-1"]]);
});

test("a copy has the address, the zone and the readiness of its original, in both directions", async (context) => {
  const [{ ask, caFile, url }, home] = await Promise.all([startKubernetes(context), serve()]);
  const credentials = { tls: { ca: readFileSync(caFile) }, user: "", secret: async () => "admin-token" };
  const link = linkContext(home.url, "shop", { credentials });
  startLink(link, { url, exports: { web: "web" } });
  await ask("POST", slices, slice("api-1", "api", { http: 80 }, {}));
  const place = { host: fc.constantFrom("10.0.0.1", "10.0.0.2"), port: fc.constantFrom(80, 65_535) };
  const providers = someOf({ ...place, ...ownFields }, "host", "port");

  await checkProperty("links/kubernetes", 20, fc.noShrink(providers), async (provider) => {
    const { host, port, zone, scheme, status = "up", weight = 1 } = provider;
    const endpoints = [{ addresses: [host], zone, conditions: { ready: status === "up" && weight > 0 } }];
    await home.register("w1", { ...provider, ttlMs: 600_000 });
    const exported = async () =>
      (await ask("GET", `${slices}?labelSelector=kubernetes.io/service-name=web`)).items.map((one: Json) => [
        one.ports[0].port,
        one.endpoints,
      ]);
    await expect.poll(exported).toEqual([[port, endpoints]]);

    const ports = [{ name: "http", port, appProtocol: scheme }];
    await ask("PUT", `${slices}/api-1`, { ...slice("api-1", "api", {}, {}), ports, endpoints });
    const shown = endpoints[0]!.conditions.ready ? "up" : "down";
    const imported = async () =>
      (await link.registry.discover("api", { status: "any" })).instances.map((one) => [
        one.host,
        one.port,
        one.zone,
        one.scheme,
        one.status,
      ]);
    await expect.poll(imported).toEqual([[host, port, zone, scheme, shown]]);
  });
});
