/** The actions of an operator, except drains: their meaning, the request, and the same as a command. */

import type { InstanceJson } from "../../api/types.ts";
import { instancePath, servicePath } from "../../client/cluster/paths.ts";
import { registersAgain } from "../../api/diagnosis/service.ts";
import { releasedMax } from "../../base/lib/hold-causes.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { isElection } from "../../base/lib/reserved.ts";
import { writeSplit, type TrafficSplitJson } from "../../base/lib/traffic-split.ts";
import { writeInstance, writeName } from "../../base/lib/written-names.ts";
import type { Action, ApiRequest, Input } from "./action.ts";
import { instanceDrains } from "./drains.ts";
import { ifGone, nameOf } from "./instance-names.ts";

/** The most common first. `leftMs`: the time left on its lease; null while unknown. */
export function actionsFor(instance: InstanceJson, leftMs: number | null): readonly Action[] {
  const { namespace, service, override } = instance;
  const overrides = [takeOut(instance), changeWeight(instance)];
  return [
    release({ namespace, name: service }, [instance], "named"),
    ...instanceDrains(instance),
    ...(override?.status === undefined
      ? [...overrides, endOverride(instance)]
      : [endOverride(instance), ...overrides]),
    deregister(instance, leftMs),
  ];
}

function takeOut(instance: InstanceJson): Action {
  return {
    kind: "takeOut",
    title: "Take out of service",
    isOffered: instance.override?.status === undefined,
    fields: ["reason", "forMs"],
    takesOut: [instance],
    ...overriding(
      instance,
      "status",
      () => "down",
      "Clients no longer find it, whatever status it declares, even after its process has restarted and registered again.",
    ),
  };
}

function changeWeight(instance: InstanceJson): Action {
  return {
    kind: "changeWeight",
    title: "Change weight",
    isOffered: true,
    fields: ["weight", "reason", "forMs"],
    initial: { weight: instance.weight, reason: instance.override?.reason ?? "" },
    ...overriding(
      instance,
      "weight",
      ({ weight }) => weight,
      `The weight is its share of the calls, compared with the other instances. It is ${instance.weight} now; with 0 it gets none.`,
    ),
  };
}

/** The part of an action that overrides one field. The other fields of the override stay. */
function overriding(
  instance: InstanceJson,
  field: "status" | "weight",
  valueIn: (input: Input) => string | number,
  meaning: string,
): Omit<Action, "kind" | "title" | "isOffered" | "fields"> {
  const { override } = instance;
  const kept = overriddenInWords(instance, field);
  return {
    meaning:
      kept === ""
        ? meaning
        : `${meaning} Its override keeps ${kept}. The reason and the time below apply to that too.`,
    keepsEnd: kept !== "" && field !== "status",
    right: "operate",
    replaces: overrideOf(instance),
    isInEffect: (input) => override?.[field] === valueIn(input) && override.reason === input.reason,
    calls: (input) => {
      const { reason, forMs } = input;
      const body = { [field]: valueIn(input), reason, ...(forMs !== null && { endsInMs: forMs }) };
      return [{ method: "PATCH", body, ...atOverride(instance) }];
    },
    command: (input) => [
      "override",
      ...nameOf(instance),
      `--${field}`,
      String(valueIn(input)),
      ...limitsOf(input),
    ],
  };
}

function endOverride(instance: InstanceJson): Action {
  const { status } = instance.declared ?? {};
  return {
    kind: "endOverride",
    title: "End the override",
    isOffered: instance.override !== undefined,
    meaning: `The instance's own values apply again${status === undefined ? "" : `: it is ${status}`}.`,
    fields: [],
    right: "operate",
    replaces: overrideOf(instance),
    calls: () => [{ method: "DELETE", ...atOverride(instance) }],
    command: () => ["override", ...nameOf(instance), "--clear"],
  };
}

function atOverride(instance: InstanceJson): Pick<ApiRequest, "path" | "ifGone"> {
  return {
    path: `${instancePath(instance)}/override?ifRevision=${instance.revision}`,
    ifGone: ifGone(instance, "failed"),
  };
}

function overrideOf(instance: InstanceJson): ReadonlyMap<string, string> {
  const { override } = instance;
  if (override === undefined) return new Map();
  return new Map([
    [`The override of ${writeInstance(instance)}`, `${overriddenInWords(instance)} (${override.reason})`],
  ]);
}

/** Such as "status down and weight 3". */
function overriddenInWords({ override }: InstanceJson, except?: string): string {
  return (["status", "weight", "tags"] as const)
    .filter((field) => field !== except && override?.[field] !== undefined)
    .map((field) => `${field} ${String(override?.[field]) || "empty"}`)
    .join(" and ");
}

function limitsOf({ reason, forMs }: Input): readonly string[] {
  return ["--reason", reason, ...(forMs === null ? [] : ["--for", `${forMs / 60_000}m`])];
}

function deregister(instance: InstanceJson, leftMs: number | null): Action {
  const known = { ...instance, ...(leftMs !== null && { expiresInMs: leftMs }) };
  const again = registersAgain(known);
  const outlook =
    again === null
      ? "It has not renewed its lease lately, so it will probably not come back by itself."
      : `${again} To keep it away, take it out of service instead.`;
  // With an incarnation, the leader of an election would give up its id at once, as if its own process had asked.
  const ofProcess = isElection(instance) ? "" : `?incarnation=${instance.incarnation}`;
  return {
    kind: "deregister",
    title: "Deregister",
    isOffered: true,
    meaning: `It leaves the list at once. ${outlook}`,
    fields: [],
    right: "write",
    takesOut: [instance],
    replaces: new Map([
      [
        writeInstance(instance),
        `the process at ${hostAndPort(instance)} that registered in revision ${instance.incarnation}`,
      ],
    ]),
    calls: () => [
      { method: "DELETE", path: `${instancePath(instance)}${ofProcess}`, ifGone: ifGone(instance, "done") },
    ],
    command: () => ["deregister", ...nameOf(instance)],
  };
}

export function isReleasable({ held }: InstanceJson): boolean {
  return held !== undefined && held.withNode !== true;
}

/** `which`: whether the command names the ids, or they are all the held instances of the service. */
export function release(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  instances: readonly InstanceJson[],
  which: "named" | "all",
): Action {
  const path = `${servicePath(namespace, name)}/release`;
  const ids = instances.map(({ id }) => id);
  return {
    kind: "release",
    title: "Release",
    isOffered: instances.some(isReleasable),
    meaning: `Clients no longer find ${ids.length === 1 ? "this held instance" : `these ${ids.length} held instances`}. Release only instances that you know are dead. An instance that has been heard meanwhile stays.`,
    fields: [],
    right: "write",
    ...(which === "all" && { instances }),
    calls: () =>
      Array.from({ length: Math.ceil(ids.length / releasedMax) }, (_, i) => ({
        method: "POST",
        path,
        body: { ids: ids.slice(i * releasedMax, (i + 1) * releasedMax) },
      })),
    command: () => [
      "holds",
      "release",
      ...[name, ...(which === "named" ? ids : [])].map(writeName),
      ...(namespace === "default" ? [] : ["-n", namespace]),
    ],
    shortfalls: (responses) => {
      const released = new Set(responses.flatMap((response) => response.released ?? []));
      return ids
        .filter((id) => responses.length > 0 && !released.has(id))
        .map(
          (id) => `${writeInstance({ service: name, id })} was not released: it has been heard, or has left.`,
        );
    },
  };
}

/** `present`: the traffic split that the service has. `versions`: the same, with every version of its instances. */
export function splitActions(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  present: TrafficSplitJson,
  versions: Input["shares"],
): readonly Action[] {
  const path = `${servicePath(namespace, name)}/settings`;
  const flag = namespace === "default" ? [] : ["-n", namespace];
  const hasSplit = Object.keys(present).length > 0;
  const replaces = new Map(hasSplit ? [[`The split of ${name}`, splitInWords(present)]] : []);
  const split: Action = {
    kind: "split",
    title: "Split the calls",
    isOffered: true,
    meaning:
      "Each percentage is a target, which a version gets from the consumers that follow the split. The remainder of 100% goes to the versions that you leave empty. While a version has no instance that is up, its share goes to the others.",
    fields: ["shares"],
    initial: { shares: versions },
    right: "operate",
    replaces,
    isInEffect: ({ shares }) => splitInWords(givenShares(shares)) === splitInWords(present),
    // The same request would end the split.
    fault: ({ shares }) =>
      Object.keys(givenShares(shares)).length === 0 ? "Give at least one version a percentage." : null,
    calls: ({ shares }) => [
      { method: "PUT", path, body: { trafficSplit: givenShares(shares), ifTrafficSplit: present } },
    ],
    command: ({ shares }) => [
      "split",
      writeName(name),
      ...Object.entries(givenShares(shares)).map(([version, percent]) => `${version}=${percent}`),
      ...flag,
    ],
  };
  const end: Action = {
    kind: "endSplit",
    title: "End the split",
    isOffered: hasSplit,
    meaning: "Every instance gets calls again, whatever its version.",
    fields: [],
    right: "operate",
    replaces,
    calls: () => [{ method: "PUT", path, body: { trafficSplit: {}, ifTrafficSplit: present } }],
    command: () => ["split", writeName(name), "--clear", ...flag],
  };
  return [split, end];
}

function splitInWords(split: TrafficSplitJson): string {
  return writeSplit(Object.entries(split).toSorted(([left], [right]) => (left < right ? -1 : 1)));
}

function givenShares(shares: Input["shares"]): Readonly<Record<string, number>> {
  const given = Object.entries(shares).filter((pair): pair is [string, number] => pair[1] !== null);
  return Object.fromEntries(given);
}

export function transferTo(member: string): Action {
  return {
    kind: "transfer",
    isOffered: true,
    title: `Make ${member} leader`,
    meaning: "The leader hands over when that member has the whole log. Writes wait for a few milliseconds.",
    fields: [],
    right: "operate",
    calls: () => [{ method: "POST", path: "/v1/cluster/leader", body: { to: member } }],
    command: () => ["transfer", member],
  };
}
