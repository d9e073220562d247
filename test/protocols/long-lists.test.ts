/** Lists that are built in turns, while the registry changes in every turn. */

import { expect, test } from "vitest";
import { defaultConfig } from "../../src/base/config/options.ts";
import { gatewayRoutes } from "../../src/member/gateways.ts";
import { nodesPlace } from "../../src/state/registry/model.ts";
import { serve } from "./native/harness.ts";
import { register } from "../support/values/commands.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { serveConsul } from "./consul/serve-consul.ts";
import { serveNacos } from "./nacos/serve-nacos.ts";

const count = 3_000;

function fill(member: LocalMember): void {
  for (let i = 0; i < count; i += 1) member.commit(register(`i${i}`, {}, i % 2 === 0 ? "web" : `s${i % 50}`));
}

/** Calls `change` in every turn until the response has come, and returns what it has said at each revision. */
async function whileChanging<State>(
  member: LocalMember,
  asked: Promise<Response>,
  change: (turn: number) => State,
) {
  const states = new Map<number, State>();
  let isOver = false;
  const answered = asked.finally(() => (isOver = true));
  for (let turn = 0; !isOver; turn += 1) {
    const state = change(turn);
    states.set(member.registry.revision, state);
    await new Promise(setImmediate);
  }
  return { response: await answered, states };
}

/** Adds an instance at the end of every list, and returns how many were added. */
function add(member: LocalMember, turn: number): number {
  member.commit(register(`z${turn}`));
  return turn + 1;
}

test.each(["apps", "apps/delta"])(
  "Eureka's %s has the instances of one revision, and their hash code (long)",
  async (path) => {
    const { url, member } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
    fill(member);
    const { response, states } = await whileChanging(member, fetch(`${url}/eureka/${path}`), (turn) =>
      add(member, turn),
    );
    const xml = await response.text();
    const listed = xml.split("<instance>").length - 1;
    const [revision] = states.entries().find(([, added]) => count + added === listed)!;
    expect(xml).toContain(`<versions__delta>${path === "apps" ? 1 : revision}<`);
    expect(xml).toContain(`<apps__hashcode>UP_${listed}_<`);
    expect(Number(response.headers.get("Rollcall-Revision"))).toBeGreaterThan(revision);
  },
);

test("a list of our API has the instances of its revision", async () => {
  const { url, member } = await serve();
  fill(member);
  const { response, states } = await whileChanging(
    member,
    fetch(`${url}/v1/services/web/instances`),
    (turn) => add(member, turn),
  );
  const { revision, instances } = (await response.json()) as { revision: number; instances: unknown[] };
  expect(instances.length).toBe(count / 2 + states.get(revision)!);
});

test("a list of Consul has the instances and the nodes of its index (long)", async () => {
  const { port, member } = await serveConsul();
  fill(member);
  const { response, states } = await whileChanging(
    member,
    fetch(`http://127.0.0.1:${port}/v1/health/service/web`),
    (turn) => {
      const added = add(member, turn);
      member.commit({ ...register("10.0.0.1", { metadata: [["added", String(added)]] }), ...nodesPlace });
      return added;
    },
  );
  const added = states.get(Number(response.headers.get("X-Consul-Index")) - 1)!;
  const entries = (await response.json()) as { Node: { Meta: { added: string } } }[];
  expect(entries.length).toBe(count / 2 + added);
  expect(new Set(entries.map(({ Node }) => Node.Meta.added))).toEqual(new Set([String(added)]));
});

test("a Nacos list of several megabytes arrives whole, as a response and as a push (long)", async () => {
  const { connect, member } = await serveNacos();
  for (let i = 0; i < count; i += 1)
    member.commit(register(`i${i}`, { port: i + 1, metadata: [["note", "x".repeat(500)]] }));
  const client = connect();
  const [, response] = await client.ask("SubscribeServiceRequest", { serviceName: "web", subscribe: true });
  expect(response.serviceInfo.hosts).toHaveLength(count);
  const [, push] = await client.heard();
  expect(push.serviceInfo.hosts).toEqual(response.serviceInfo.hosts);
});
