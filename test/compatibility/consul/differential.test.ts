/** The same random requests, from two machines, to two Consul agents and to Rollcall must get the same responses. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { externalNodes, machines, requests, type Request } from "./random-requests.ts";
import { startConsul, startRollcall, type Agents } from "./side-by-side.ts";

const runs = Number(process.env["RUNS"] ?? 40);

test("random requests get the responses that Consul gives", { timeout: 3_600_000 }, async (context) => {
  needs(context, "consul");
  const [consul, rollcall] = await Promise.all([startConsul(), startRollcall()]);
  const seed = Number(process.env["SEED"] ?? 1);
  const property = fc.property(requests, async (asked) => {
    await Promise.all([empty(consul), empty(rollcall)]);
    for (const request of [...asked, ...everything]) {
      const [theirs, ours] = await Promise.all([responseTo(consul, request), responseTo(rollcall, request)]);
      expect(ours, JSON.stringify(request)).toEqual(theirs);
    }
  });
  await fc.assert(property, { seed, numRuns: runs });
});

const everything = ["health/service/web", "health/service/db", "health/state/any"].map((path): Request => ({
  machine: machines[0],
  method: "GET",
  path,
}));

async function empty(agents: Agents): Promise<void> {
  const put = (machine: Request["machine"], path: string, body?: object): Promise<unknown> =>
    responseTo(agents, { machine, method: "PUT", path, ...(body && { body }) });
  for (const Node of externalNodes) await put(machines[0], "catalog/deregister", { Node });
  for (const machine of machines) {
    const services = (await (await fetch(`${agents[machine]}/v1/agent/services`)).json()) as object;
    for (const id of Object.keys(services)) await put(machine, `agent/service/deregister/${id}`);
    await put(machine, "agent/maintenance?enable=false");
    // Rollcall knows a machine only once it has registered something.
    await put(machine, "agent/check/register", { Name: "disk", TTL: "1h" });
    await put(machine, "agent/check/deregister/disk");
  }
}

async function responseTo(agents: Agents, { machine, method, path, body }: Request): Promise<unknown> {
  const response = await fetch(`${agents[machine]}/v1/${path}`, {
    method,
    body: body ? JSON.stringify(body) : null,
  });
  const text = await response.text();
  // Only later releases refuse to deregister what they do not know.
  if (/^agent\/\w+\/deregister/.test(path) && [200, 404].includes(response.status)) return "gone";
  // Where later releases say 400 or 404, Consul 1.7 says 500.
  if ([400, 404, 500].includes(response.status)) return "refused";
  // In the health of an agent, Consul 1.7 leaves out the type of a check.
  const isShown = (field: string): boolean => field !== "Type" || !path.startsWith("agent/health");
  const json: unknown = JSON.parse(text || "null", (field, value: unknown) =>
    isShown(field) ? value : undefined,
  );
  return { status: response.status, body: comparable(json) };
}

/** Fields that differ in every cluster, and those that Consul 1.7 does not have everywhere. */
const leftOut = /Index$|^(?:ContentHash|Datacenter|consul|consul-.*)$/;

/** Without zero values, the ids of nodes and the order of lists, none of which clients rely on. */
function comparable(value: unknown, name = ""): unknown {
  if (Array.isArray(value)) {
    if (name.endsWith("Tags")) return value.length === 0 ? null : value;
    const items = value.map((item) => JSON.stringify(comparable(item))).sort();
    return items.length === 0 ? null : items.map((item) => JSON.parse(item) as unknown);
  }
  if (typeof value !== "object" || value === null) return value === "0s" ? null : value || null;
  const entries = Object.entries(value)
    .filter(([field]) => !leftOut.test(field) && !(field === "ID" && "Node" in value))
    // In Consul a check keeps the name and the tags that its service had when the check was registered.
    .filter(([field]) => !("CheckID" in value && ["ServiceName", "ServiceTags"].includes(field)))
    .map(([field, item]) => [field, name.endsWith("Meta") ? item : comparable(item, field)] as const)
    .filter(([, item]) => item !== null)
    .sort(([left], [right]) => left.localeCompare(right));
  return entries.length === 0 ? null : Object.fromEntries(entries);
}
