/** Each blocking query waits at Consul and at Rollcall, while its subject is absent, appears, changes and is deleted. */

import { expect, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { startConsul, startRollcall } from "./side-by-side.ts";

const waitMs = 3_000;

const queries = [
  "kv/config/shop/data",
  "kv/config/shop/?recurse",
  "kv/config/shop/?keys",
  "kv/config/application/?recurse",
  "kv/?keys&separator=/",
  "catalog/services",
  "catalog/service/web",
  "catalog/connect/web",
  "catalog/nodes",
  "catalog/node/far",
  "catalog/node-services/far",
  "health/service/web",
  "health/service/web?passing",
  "health/service/web?tag=blue",
  "health/service/consul",
  "health/connect/web",
  "health/checks/web",
  "health/node/far",
  "health/node/127.0.0.1",
  "health/state/any",
  "health/state/critical",
  "agent/service/web",
  "session/list",
  "session/node/127.0.0.1",
  "session/info/SESSION",
  "event/list",
  "event/list?name=deploy",
  "query",
];

const far = { Node: "far", Address: "192.0.2.1" };
const web = { Name: "web", Port: 80, Check: { TTL: "1h" } };

type Change = readonly [name: string, request: string, body?: unknown];

const changes: readonly Change[] = [
  ["a first key is written", "PUT kv/config/other/data", 1],
  ["the key is created", "PUT kv/config/shop/data", 1],
  ["the key is changed", "PUT kv/config/shop/data", 2],
  ["the key gets the same value", "PUT kv/config/shop/data", 2],
  ["a key is created beside it", "PUT kv/config/shop/more", 1],
  ["a key is deleted beside it", "DELETE kv/config/shop/more"],
  ["a distant key is written", "PUT kv/jobs/1", 1],
  ["an absent key is deleted", "DELETE kv/config/shop/none"],
  ["another session is created", "PUT session/create", {}],
  ["the session is created", "PUT session/create", { TTL: "1h" }],
  ["the session is renewed", "PUT session/renew/SESSION"],
  ["the key is locked", "PUT kv/config/shop/data?acquire=SESSION", 2],
  ["the session is destroyed", "PUT session/destroy/SESSION"],
  ["the prefix is deleted", "DELETE kv/config/shop/?recurse"],
  ["a key is written beside the deleted prefix", "PUT kv/config/other/data", 2],
  ["the key is created again", "PUT txn", [{ KV: { Verb: "set", Key: "config/shop/data", Value: "Mw==" } }]],
  ["another event is fired", "PUT event/fire/other"],
  ["the event is fired", "PUT event/fire/deploy"],
  ["another service registers", "PUT agent/service/register", { ...web, Name: "db" }],
  ["the service registers", "PUT agent/service/register", web],
  ["the service registers unchanged", "PUT agent/service/register", web],
  ["its check passes", "PUT agent/check/pass/service:web"],
  ["its check passes again", "PUT agent/check/pass/service:web"],
  ["another service's check passes", "PUT agent/check/pass/service:db"],
  ["the service gets a tag", "PUT agent/service/register", { ...web, Tags: ["blue"] }],
  ["its maintenance begins", "PUT agent/service/maintenance/web?enable=true"],
  ["its maintenance ends", "PUT agent/service/maintenance/web?enable=false"],
  ["its node gets a check", "PUT agent/check/register", { Name: "disk", TTL: "1h", Status: "passing" }],
  ["its node's check warns", "PUT agent/check/warn/disk"],
  ["its node loses the check", "PUT agent/check/deregister/disk"],
  ["its node's maintenance begins", "PUT agent/maintenance?enable=true"],
  ["its node's maintenance ends", "PUT agent/maintenance?enable=false"],
  ["the service deregisters", "PUT agent/service/deregister/web"],
  ["another service deregisters", "PUT agent/service/deregister/db"],
  ["the node registers", "PUT catalog/register", far],
  ["the service registers on the node", "PUT catalog/register", { ...far, Service: { Service: "web" } }],
  ["the node gets a check", "PUT catalog/register", { ...far, Check: { Name: "ping" } }],
  ["the node moves", "PUT catalog/register", { ...far, Address: "192.0.2.2" }],
  ["the node deregisters", "PUT catalog/deregister", { Node: "far" }],
  ["another node registers", "PUT catalog/register", { ...far, Node: "other" }],
];

test("the same changes wake a blocking query as in Consul", { timeout: 600_000 }, async (context) => {
  needs(context, "consul");
  const [theirAgents, ourAgents] = await Promise.all([startConsul(), startRollcall()]);
  const [consul, rollcall] = [new Client(theirAgents["127.0.0.1"]), new Client(ourAgents["127.0.0.1"])];
  const differences: string[] = [];
  for (const change of changes) {
    const [theirs, ours] = await Promise.all([consul.outcomesOf(change), rollcall.outcomesOf(change)]);
    for (const [i, query] of queries.entries())
      if (!isRight(`${query}: ${change[0]}`, theirs[i]!, ours[i]!))
        differences.push(`${query}: ${change[0]}: ${theirs[i]} there, ${ours[i]} here`);
  }
  expect(differences).toEqual([]);
});

/** Consul allows a query to return with the same content. These match `QUERY: CHANGE`. */
const earlyOnlyHere = [
  // Consul wakes an empty prefix only for keys with similar names, and a deleted one only after its tombstones expire.
  /^kv\/config\/application.*distant key/,
  /^kv\/config\/shop\/\?.*beside the deleted prefix/,
  // All services, nodes and checks have one index.
  /^(?:catalog\/(?:services|node)|health\/(?:node|state))\S*: .*(?:service|node|check|maintenance)/,
  // A service has one index, with its checks and its nodes.
  /^(?:catalog\/service|health\/checks)\/web: (?:its|the node|the service)/,
  /^health\/service\/web\?tag=blue: (?:its check|the node)/,
  /^health\/service\/consul: .*node/,
];

const earlyOnlyThere = [
  /^kv\/config\/shop\/data: .*key is written/,
  /\/web\S*: another service (?:de)?registers/,
  /^health\/.*registers unchanged/,
  /^session\/info.*another session/,
  // Consul has one index for the checks of all nodes.
  /^health\/node\/far: (?:its|the service|another service)/,
  /^health\/state\/critical: (?:the service gets a tag|the service deregisters|its node gets a check)/,
];

function isRight(subject: string, theirs: Outcome, ours: Outcome): boolean {
  const isAmong = (patterns: readonly RegExp[]): boolean => patterns.some((one) => one.test(subject));
  // Consul 1.7 misses this change.
  if (/^catalog\/node\S*far: the node deregisters/.test(subject)) return ours === "wakes";
  if (theirs === "waits" && ours === "early") return isAmong(earlyOnlyHere);
  if (theirs === "early" && ours === "waits") return isAmong(earlyOnlyThere);
  return ours === theirs && ours !== "late";
}

/** `early`: the query returns before its time, with the same content. `late`: it has new content only at its timeout. */
type Outcome = "waits" | "wakes" | "early" | "late";

class Client {
  readonly #url: string;
  /** The one that was created last. */
  #session = "00000000-0000-0000-0000-000000000000";

  constructor(url: string) {
    this.#url = url;
  }

  /** One for each query. */
  async outcomesOf([name, request, body]: Change): Promise<Outcome[]> {
    const readAll = () => Promise.all(queries.map((query) => this.#read(query)));
    const waiting = (await readAll()).map(async (before, i): Promise<Outcome> => {
      const startedAt = performance.now();
      const after = await this.#read(queries[i]!, before.position);
      const isWoken = performance.now() - startedAt < waitMs - 50 && after.position !== before.position;
      if (after.content === before.content) return isWoken ? "early" : "waits";
      return isWoken ? "wakes" : "late";
    });
    // The queries that were sent before these have arrived by then.
    await readAll();
    const [method = "", path = ""] = request.split(" ");
    const response = await fetch(this.#urlOf(path), { method, body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${name}: ${text}`);
    if (path === "session/create") this.#session = (JSON.parse(text) as { ID: string }).ID;
    return Promise.all(waiting);
  }

  async #read(query: string, position?: string): Promise<{ position: string; content: string }> {
    const url = this.#urlOf(query);
    if (position !== undefined) url.search += `&${position}&wait=${waitMs}ms`;
    const response = await fetch(url);
    const hash = response.headers.get("X-Consul-ContentHash");
    return {
      position: hash === null ? `index=${response.headers.get("X-Consul-Index") ?? 0}` : `hash=${hash}`,
      content: (await response.text()).replaceAll(/"(?:ModifyIndex|CreateIndex|ContentHash)":[\w"]+/g, ""),
    };
  }

  #urlOf(path: string): URL {
    return new URL(`${this.#url}/v1/${path.replace("SESSION", this.#session)}`);
  }
}
