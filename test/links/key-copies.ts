/**
 * Seeded keys cross a link to etcd or ZooKeeper, and are read on both sides without the link's code. The old registry
 * is a real server, or a second Rollcall.
 */

import { expect, onTestFinished } from "vitest";
import { etcdServer } from "../../src/protocols/etcd/server.ts";
import { zooKeeperServer } from "../../src/protocols/zookeeper/server.ts";
import { serve } from "../protocols/native/harness.ts";
import { seededRandom } from "../support/random.ts";
import { flags, ZooKeeperClient } from "../support/clients/zookeeper-client.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";

export async function serveKeys(protocol: "etcd" | "zookeeper", commandVersion?: number) {
  const served = await serve();
  if (commandVersion !== undefined) served.member.commandVersion = commandVersion;
  served.member.commit({ kind: "expire" });
  const port = await served.server.openProtocol(
    { host: "127.0.0.1", port: 0 },
    protocol === "etcd" ? (shared) => etcdServer(shared, []) : zooKeeperServer,
  );
  return { ...served, port, at: `127.0.0.1:${port}` };
}

export async function askEtcd<Body = unknown>(at: string, method: string, body: object): Promise<Body> {
  const response = await fetch(`http://${at}/v3/${method}`, { method: "POST", body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
  return (await response.json()) as Body;
}

export async function zooKeeperAt(at: string): Promise<ZooKeeperClient> {
  const client = await new ZooKeeperClient(Number(at.split(":")[1])).start(300_000);
  onTestFinished(() => client.disconnect());
  return client;
}

function generator(seed: number) {
  const random = seededRandom(seed);
  const below = (end: number): number => Math.floor(random() * end);
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)]!;
  const bytes = (): Buffer => Buffer.from(Array.from({ length: pick([0, 1, 20, 3_000]) }, () => below(256)));
  const word = (): string => pick(["a", "A", " ", "é", "e\u0301", "名", "%2F", "a.b", "$", "a\\"]) + below(5);
  return { pick, bytes, word };
}

export async function expectEtcdKeysCopied(old: string, seed: number): Promise<void> {
  const { pick, bytes, word } = generator(seed);
  const home = await serveKeys("etcd");
  const base64 = (data: Buffer): string => data.toString("base64");
  const expected = new Map<string, object>();
  const locks = new Set<string>();
  for (let i = 1; i <= 120; i += 1) {
    const kind = pick(["lasting", "lasting", "provider", "moved provider", "lock"] as const);
    const at = kind === "moved provider" ? home.at : old;
    const isProvider = kind.endsWith("provider");
    const name = isProvider ? `web.rpc/${i}` : `${kind}/${pick(["", "/", "\0", "\uFEFF"])}${word()}`;
    // As Latin-1, some names are not UTF-8.
    const key = base64(Buffer.from(name, kind === "lasting" ? pick(["utf8", "latin1"] as const) : "utf8"));
    const value = base64(isProvider ? Buffer.from(`10.0.0.1:${i}`) : bytes());
    const isLeased = kind !== "lasting";
    const { ID: lease } = isLeased
      ? await askEtcd<{ ID: string }>(at, "lease/grant", { TTL: 600 })
      : { ID: "0" };
    await askEtcd(at, "kv/put", { key, value, lease });
    if (kind === "lock") locks.add(key);
    else expected.set(key, { value, isLeased });
  }
  const keysAt = async (at: string) => {
    type Pairs = { kvs?: { key: string; value?: string; lease?: string }[] };
    const { kvs = [] } = await askEtcd<Pairs>(at, "kv/range", { key: "AA==", range_end: "AA==" });
    const copied = kvs.filter(({ key }) => at !== old || !locks.has(key));
    return new Map(
      copied.map(({ key, value = "", lease }) => [key, { value, isLeased: lease !== undefined }]),
    );
  };

  const context = linkContext(home.url, "old");
  startLink(context, { url: `etcd://${old}`, gateway: `etcd://${home.at}`, keys: [""] });
  for (const at of [home.at, old]) await expect.poll(() => keysAt(at)).toEqual(expected);
  await expect
    .poll(() => statusOf(context))
    .toMatchObject({ state: "in sync", report: { left: { leased: { total: locks.size } } } });
}

export async function expectZnodesCopied(old: string, seed: number): Promise<void> {
  const { pick, bytes, word } = generator(seed);
  const home = await serveKeys("zookeeper");
  const [here, there] = [await zooKeeperAt(home.at), await zooKeeperAt(old)];
  const parents = ["/config"];
  for (const path of ["/config", "/dubbo", "/dubbo/web", "/dubbo/web/providers"])
    for (const client of [here, there]) await client.create(path);
  const expected = new Map<string, object | null>();
  const protectedPaths: string[] = [];
  for (let i = 1; i <= 80; i += 1) {
    const kind = pick(["lasting", "lasting", "provider", "moved provider", "lock"] as const);
    const isProvider = kind.endsWith("provider");
    const url = encodeURIComponent(`dubbo://10.0.0.1:${i}/web?note=${word()}`);
    const path = isProvider ? `/dubbo/web/providers/${url}` : `${pick(parents)}/${word()}-${i}`;
    const [data, isEphemeral] = [pick([null, bytes(), bytes()]), kind !== "lasting"];
    const rights = pick([31, 31, 31, 1]);
    await (kind === "moved provider" ? here : there).ask("create", (request) =>
      request
        .text(path)
        .buffer(data)
        .list([rights], (one) => request.int(one).text("world").text("anyone"))
        .int(isEphemeral ? flags.ephemeral : flags.persistent),
    );
    const isOpen = rights === 31;
    if (!isOpen && kind !== "lock") protectedPaths.push(path);
    if (isOpen && kind === "lasting") parents.push(path);
    const isCopied = isProvider || (isOpen && kind === "lasting");
    expected.set(path, isCopied ? { data: data?.toString("hex") ?? null, isEphemeral } : null);
  }
  const nodesAt = async (client: ZooKeeperClient, paths: Iterable<string>) => {
    const nodes = new Map<string, object | null>();
    for (const path of paths) {
      const body = await client
        .ask("getData", (request) => request.text(path).boolean(false))
        .catch(() => null);
      const data = body?.bufferOrNull()?.toString("hex") ?? null;
      const stat = body && [
        body.long(),
        body.long(),
        body.long(),
        body.long(),
        body.int(),
        body.int(),
        body.int(),
        body.long(),
      ];
      nodes.set(path, stat && { data, isEphemeral: stat.at(-1) !== 0n });
    }
    return nodes;
  };

  const context = linkContext(home.url, "old");
  startLink(context, { url: `zookeeper://${old}`, gateway: `zookeeper://${home.at}`, keys: ["/config"] });
  await expect.poll(() => nodesAt(here, expected.keys())).toEqual(expected);
  const copied = new Map([...expected].filter(([, node]) => node !== null));
  await expect.poll(() => nodesAt(there, copied.keys())).toEqual(copied);
  const reported = async () =>
    (await statusOf(context))?.report?.notes.items
      .filter(({ why }) => why.includes("ACL"))
      .map(({ id }) => id)
      .sort();
  await expect.poll(reported).toEqual(protectedPaths.sort());
  await expect
    .poll(async () => (await statusOf(context))?.report?.flows.filter(({ pending }) => pending !== 0))
    .toEqual([]);
}
