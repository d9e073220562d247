/**
 * The actions of an operator: their meaning, the request, and the same as a command. Everything shown before the
 * click is made from the request that the click sends.
 */

import type { InstanceJson, Json } from "../../api/types.ts";
import { instancePath, servicePath } from "../../client/cluster/paths.ts";
import type { AccessRight } from "../../base/lib/access-token.ts";
import { registersAgain, remarkOn } from "../../api/diagnosis/service.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { releasedMax } from "../../base/lib/hold-causes.ts";
import { counted } from "../../base/lib/in-words.ts";
import { shellWord, writeInstance, writeName } from "../../base/lib/written-names.ts";

export interface Input {
  readonly reason: string;
  /** Milliseconds; null: until somebody ends it. */
  readonly forMs: number | null;
  readonly weight: number;
  /** The percentage of the calls for each version; null where none is given. */
  readonly shares: Readonly<Record<string, number | null>>;
}

export interface ApiRequest {
  readonly method: "PUT" | "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly body?: Readonly<Record<string, unknown>>;
  /** Only for a drain: the service whose consumers it waits for. */
  readonly drains?: string;
}

export interface Action {
  readonly title: string;
  /** What will happen, in a sentence or two. */
  readonly meaning: string;
  readonly fields: readonly (keyof Input)[];
  readonly right: AccessRight;
  /** One request for each instance that it changes. */
  readonly calls: (input: Input) => readonly ApiRequest[];
  /** The arguments of `rollcall`. */
  readonly command: (input: Input) => readonly string[];
  /** Why the input must not be sent; null if it may. */
  readonly fault?: (input: Input) => string | null;
  /** Asked when the page has seen the changes. A sentence for each thing that the action has not achieved. */
  readonly shortfalls?: (responses: readonly ApiResponse[]) => readonly string[];
}

export type ApiResponse = Partial<Json<"drained"> & Json<"changedInstance"> & Json<"released">>;

/**
 * The actions that make sense for this instance, the most common first. `leftMs`: the time left on its lease; null
 * while unknown.
 */
export function actionsFor(instance: InstanceJson, leftMs: number | null): readonly Action[] {
  const { namespace, service, id, status, statusReason, override } = instance;
  const first = isReleasable(instance) ? [release({ namespace, name: service }, [id], "named")] : [];
  // An override decides, so draining would change nothing.
  if (override?.status !== undefined)
    return [...first, endOverride(instance), changeWeight(instance), deregister(instance, leftMs)];
  return [
    ...first,
    status === "draining" || (status === "down" && statusReason === undefined)
      ? undrain(instance)
      : drain(instance),
    takeOut(instance),
    changeWeight(instance),
    ...(override === undefined ? [] : [endOverride(instance)]),
    deregister(instance, leftMs),
  ];
}

function drain(instance: InstanceJson): Action {
  return {
    title: "Drain",
    meaning:
      "Clients send it no new requests, and finish the open ones. This waits for consumers that poll, for up to a minute. When it says that all consumers know, you can stop the process. It stays drained after a restart, until you undrain it.",
    fields: ["reason"],
    right: "write",
    calls: ({ reason }) => [drainCall(instance, reason)],
    command: ({ reason }) => ["drain", ...nameOf(instance), ...reasonOf(reason)],
  };
}

function undrain(instance: InstanceJson): Action {
  return {
    title: "Undrain",
    meaning: "Clients find it again, unless it is out of use for another reason.",
    fields: [],
    right: "write",
    calls: () => [undrainCall(instance)],
    command: () => ["undrain", ...nameOf(instance)],
    shortfalls: (responses) =>
      responses
        .flatMap((response) => response.instance ?? [])
        .filter(
          (now) => now.status === "draining" || (now.status !== "up" && now.override?.status !== undefined),
        )
        .map(stillInWords),
  };
}

function takeOut(instance: InstanceJson): Action {
  return {
    title: "Take out of service",
    meaning:
      "Clients no longer find it, whatever status it declares, even after its process has restarted and registered again.",
    fields: ["reason", "forMs"],
    right: "operate",
    calls: (input) => [override(instance, { status: "down" }, input)],
    command: (input) => ["override", ...nameOf(instance), "--status", "down", ...limitsOf(input)],
  };
}

function changeWeight(instance: InstanceJson): Action {
  return {
    title: "Change weight",
    meaning: `The weight is its share of the calls, compared with the other instances. It is ${instance.weight} now; with 0 it gets none.`,
    fields: ["weight", "reason", "forMs"],
    right: "operate",
    calls: (input) => [override(instance, { weight: input.weight }, input)],
    command: (input) => [
      "override",
      ...nameOf(instance),
      "--weight",
      String(input.weight),
      ...limitsOf(input),
    ],
  };
}

function endOverride(instance: InstanceJson): Action {
  const { status } = instance.declared ?? {};
  return {
    title: "End the override",
    meaning: `The instance's own values apply again${status === undefined ? "" : `: it is ${status}`}.`,
    fields: [],
    right: "operate",
    calls: () => [{ method: "DELETE", path: `${instancePath(instance)}/override` }],
    command: () => ["override", ...nameOf(instance), "--clear"],
  };
}

function deregister(instance: InstanceJson, leftMs: number | null): Action {
  const known = { ...instance, ...(leftMs !== null && { expiresInMs: leftMs }) };
  const again = registersAgain(known);
  const outlook =
    again === null
      ? "It has not renewed its lease lately, so it will probably not come back by itself."
      : `${again} To keep it away, take it out of service instead.`;
  return {
    title: "Deregister",
    meaning: `It leaves the list at once. ${outlook}`,
    fields: [],
    right: "write",
    calls: () => [{ method: "DELETE", path: instancePath(instance) }],
    command: () => ["deregister", ...nameOf(instance)],
  };
}

export function isReleasable({ held }: InstanceJson): boolean {
  return held !== undefined && held.withNode !== true;
}

/** `which`: whether the command names the ids, or they are all the held instances of the service. */
export function release(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  ids: readonly string[],
  which: "named" | "all",
): Action {
  const path = `${servicePath(namespace, name)}/release`;
  return {
    title: "Release",
    meaning: `Clients no longer find ${ids.length === 1 ? "this held instance" : `these ${ids.length} held instances`}. Release only instances that you know are dead. An instance that has been heard meanwhile stays.`,
    fields: [],
    right: "write",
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

/** `hasSplit`: whether the service has a traffic split. */
export function splitActions(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  hasSplit: boolean,
): readonly Action[] {
  const path = `${servicePath(namespace, name)}/settings`;
  const flag = namespace === "default" ? [] : ["-n", namespace];
  const split: Action = {
    title: "Split the calls",
    meaning:
      "Each percentage is a target, which a version gets from the consumers that follow the split. The remainder of 100% goes to the versions that you leave empty. While a version has no instance that is up, its share goes to the others.",
    fields: ["shares"],
    right: "operate",
    // The same request would end the split.
    fault: ({ shares }) =>
      Object.keys(givenShares(shares)).length === 0 ? "Give at least one version a percentage." : null,
    calls: ({ shares }) => [{ method: "PUT", path, body: { trafficSplit: givenShares(shares) } }],
    command: ({ shares }) => [
      "split",
      writeName(name),
      ...Object.entries(givenShares(shares)).map(([version, percent]) => `${version}=${percent}`),
      ...flag,
    ],
  };
  const end: Action = {
    title: "End the split",
    meaning: "Every instance gets calls again, whatever its version.",
    fields: [],
    right: "operate",
    calls: () => [{ method: "PUT", path, body: { trafficSplit: {} } }],
    command: () => ["split", writeName(name), "--clear", ...flag],
  };
  return hasSplit ? [split, end] : [split];
}

function givenShares(shares: Input["shares"]): Readonly<Record<string, number>> {
  const given = Object.entries(shares).filter((pair): pair is [string, number] => pair[1] !== null);
  return Object.fromEntries(given);
}

/** As `drain --host` and `undrain --host`. `present` gives the instances that are on the machine at that moment. */
export function machineActions(
  { namespace, host }: { readonly namespace: string; readonly host: string },
  present: () => readonly InstanceJson[],
): readonly Action[] {
  return drainActions(namespace, ["--host", host], present);
}

/** As `drain --version` and `undrain --version`. `present` gives the instances of the version at that moment. */
export function versionActions(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  version: string,
  present: () => readonly InstanceJson[],
): readonly Action[] {
  return drainActions(namespace, [writeName(name), "--version", version], present);
}

/** `selection`: the arguments with which the commands select the instances. */
function drainActions(
  namespace: string,
  selection: readonly string[],
  present: () => readonly InstanceJson[],
): readonly Action[] {
  // Without a service, the command would ask which namespaces are meant.
  const isImplied = namespace === "default" && selection[0] !== "--host";
  const flags = [...selection, ...(isImplied ? [] : ["-n", namespace])];
  const isDraining = ({ status }: InstanceJson): boolean => status === "draining";
  const shown = present();
  const toUndrain = shown.filter(isDraining);
  const isOpen = (one: InstanceJson): boolean => !isDraining(one) && one.override?.status !== "down";
  const drainAll: Action = {
    title: "Drain",
    meaning: `Clients send no new requests to ${counted(shown.length, "instance")}, and finish the open ones. This waits for consumers that poll, for up to a minute. When it says that all consumers know, you can stop these instances. They stay drained after a restart, until you undrain them.`,
    fields: ["reason"],
    right: "write",
    calls: ({ reason }) =>
      shown.filter(({ override }) => override?.status !== "up").map((one) => drainCall(one, reason)),
    command: ({ reason }) => ["drain", ...flags, ...reasonOf(reason)],
    shortfalls: () => present().filter(isOpen).map(stillInWords),
  };
  const undrainAll: Action = {
    title: "Undrain",
    meaning: `The drain ends for ${counted(toUndrain.length, "instance")}. Clients find those whose checks pass.`,
    fields: [],
    right: "write",
    calls: () => toUndrain.map(undrainCall),
    command: () => ["undrain", ...flags],
    shortfalls: () => present().filter(isDraining).map(stillInWords),
  };
  return [...(shown.some(isOpen) ? [drainAll] : []), ...(toUndrain.length > 0 ? [undrainAll] : [])];
}

function stillInWords(instance: InstanceJson): string {
  const remark = remarkOn(instance);
  return `${writeInstance(instance)} is still ${instance.status}${remark === "" ? "" : `: ${remark}`}.`;
}

export function transferTo(member: string): Action {
  return {
    title: `Make ${member} leader`,
    meaning: "The leader hands over when that member has the whole log. Writes wait for a few milliseconds.",
    fields: [],
    right: "operate",
    calls: () => [{ method: "POST", path: "/v1/cluster/leader", body: { to: member } }],
    command: () => ["transfer", member],
  };
}

function drainCall(instance: InstanceJson, reason: string): ApiRequest {
  const body = { ...(reason !== "" && { reason }), waitMs: 5_000 };
  return { method: "POST", path: `${instancePath(instance)}/drain`, body, drains: instance.service };
}

function undrainCall(instance: InstanceJson): ApiRequest {
  return instance.status === "draining"
    ? { method: "DELETE", path: `${instancePath(instance)}/drain` }
    : { method: "PATCH", path: instancePath(instance), body: { status: "up" } };
}

function reasonOf(reason: string): readonly string[] {
  return reason === "" ? [] : ["--reason", reason];
}

function override(instance: InstanceJson, change: object, { reason, forMs }: Input): ApiRequest {
  const body = { ...change, reason, ...(forMs !== null && { endsInMs: forMs }) };
  return { method: "PUT", path: `${instancePath(instance)}/override`, body };
}

function nameOf({ namespace, service, id }: InstanceJson): readonly string[] {
  return [service, id, ...(namespace === "default" ? [] : ["-n", namespace])];
}

function limitsOf({ reason, forMs }: Input): readonly string[] {
  return ["--reason", reason, ...(forMs === null ? [] : ["--for", `${forMs / 60_000}m`])];
}

export function asCurl({ method, path, body }: ApiRequest, origin: string, hasToken: boolean): string {
  const parts = [
    `curl -X ${method} ${shellWord(origin + path)}`,
    ...(hasToken ? [`-H "Authorization: Bearer $ROLLCALL_TOKEN"`] : []),
    ...(body === undefined ? [] : [`-d ${shellWord(JSON.stringify(body))}`]),
  ];
  return parts.join(" \\\n  ");
}

export function asCommand(words: readonly string[], origin: string): string {
  return [rollcall, ...words, "--server", origin].map(shellWord).join(" ");
}
