/** Links whose token has another default namespace than `default`. */

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { accessRights } from "../../src/base/lib/access-token.ts";
import { Drains } from "../../src/links/drains.ts";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { serve } from "../protocols/native/harness.ts";
import { linkContext, listed, startLink } from "./in-process.ts";

const address = { host: "10.0.0.1", port: 80 };

async function contextWithTokenOf(namespace: string) {
  const sha256 = hash("sha256", "admin", "buffer");
  const { url, ask } = await serve({
    tokens: [{ name: "admin", sha256, rights: accessRights, namespace: null, servicePrefix: null }],
  });
  const headers = { authorization: "Bearer admin" };
  const body = { name: "link", grants: { write: [`${namespace}/services`] } };
  const token = (await ask("POST", "/v1/tokens", { headers, body })).json.token as string;
  const all = ["services", "rollcall.links/services"];
  await ask("PATCH", "/v1/tokens/link", { headers, body: { grants: { read: all, write: all } } });
  return linkContext(url, "west", { token });
}

test("a link writes its copies where it reads them", async () => {
  const [context, old] = [await contextWithTokenOf("staging"), await serveConsul()];
  await old.register("a", address);
  startLink(context, { url: `consul://127.0.0.1:${old.port}`, direction: "in" });
  await expect.poll(() => listed(context, "web", "staging")).toHaveLength(1);
  expect(await listed(context, "web")).toEqual([]);
});

test("a failover begins and ends in default, also with the token of the region's namespace", async () => {
  const [context, west] = [await contextWithTokenOf("default@west"), await serve()];
  await west.register("a", address);
  startLink(context, { url: west.url.replace("http", "rollcall"), failover: { web: 1 } });
  await expect.poll(() => listed(context, "web")).toHaveLength(1);
  await west.ask("DELETE", "/v1/services/web/instances/a");
  await expect.poll(() => listed(context, "web")).toEqual([]);
});

test("drained providers are found in default, where keys announce them", async () => {
  const { registry } = await contextWithTokenOf("staging");
  await registry.register({ namespace: "default", service: "web", ...address, status: "draining" });
  const drains = new Drains(registry);
  await drains.update(true, new AbortController().signal);
  expect([...drains.places]).toEqual(["web 10.0.0.1:80"]);
});
