/** Which namespace a program gets, with a token whose default namespace is `staging`. */

import { hash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { accessRights } from "../../src/base/lib/access-token.ts";
import { SavedLists } from "../../src/client/discovery/saved-lists.ts";
import { MemoryRegistry } from "../../src/client/memory-registry.ts";
import { Registry } from "../../src/client/registry.ts";
import { serve } from "../protocols/native/harness.ts";

async function start() {
  const sha256 = hash("sha256", "admin", "buffer");
  const { url, ask, member } = await serve({
    tokens: [{ name: "admin", sha256, rights: accessRights, namespace: null, servicePrefix: null }],
  });
  const headers = { authorization: "Bearer admin" };
  const body = { name: "shop", grants: { write: ["staging/services"] } };
  const token = (await ask("POST", "/v1/tokens", { headers, body })).json.token as string;
  const grants = { read: ["services"], write: ["services"] };
  await ask("PATCH", "/v1/tokens/shop", { headers, body: { grants } });
  const registry = new Registry({ servers: [url], token, deregisterOnExit: false, timeoutMs: 60_000 });
  onTestFinished(() => registry.close());
  return { registry, member };
}

test.each([
  ["default", "default"],
  [undefined, "staging"],
])("every call with the namespace %s uses %s", async (namespace, used) => {
  const { registry, member } = await start();
  const name = { namespace, service: "web", id: "a" };
  const registration = await registry.register({ ...name, port: 80, ttlMs: 1_000, load: () => 0.5 });
  const listed = [{ namespace: used }];
  expect(registration.namespace).toBe(used);
  expect([await registry.instance(name)]).toMatchObject(listed);
  expect((await registry.discover("web", { namespace })).instances).toMatchObject(listed);
  expect((await registry.service("web", { namespace }).ready({ min: 0 })).instances).toMatchObject(listed);
  const watch = registry.watch({ namespace });
  expect((await watch.next()).value).toMatchObject({ services: { web: listed } });
  await watch.return();
  // Only a renewal carries the load.
  await expect.poll(() => member.registry.loads(used, "web")).toEqual({ a: 0.5 });
  await registry.elect("job", { namespace });
  expect(member.registry.instances(used, "job:leader")).toHaveLength(1);
  await registration.close();
  expect(member.registry.instances(used, "web")).toEqual([]);
});

test("the saved list of the token's namespace serves for default only if it is of default", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-lists-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const lists = new SavedLists(folder);
  const instance = new MemoryRegistry({}).put("web", "a");
  const save = (namespace: string | undefined, actual: string): Promise<void> => {
    lists.save({ namespace, name: "web" }, [{ ...instance, namespace: actual }], []);
    return lists.close();
  };
  const loaded = async (namespace?: string) =>
    (await lists.load({ namespace, name: "web" }))?.instances[0]?.namespace;
  await save(undefined, "default");
  expect(await loaded("default")).toBe("default");
  await save(undefined, "staging");
  expect(await loaded("default")).toBeUndefined();
  await save("default", "default");
  expect([await loaded("default"), await loaded()]).toEqual(["default", "staging"]);
});
