/** The drain, its wait and its end: for an instance, a version and a machine. */

import { remarkOn } from "../../api/diagnosis/service.ts";
import type { InstanceJson } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { writeInstance, writeName } from "../../base/lib/written-names.ts";
import { instancePath } from "../../client/cluster/paths.ts";
import type { Action, ApiRequest } from "./action.ts";
import { ifGone, nameOf } from "./instance-names.ts";

const waitInWords =
  "This waits for consumers that poll, for up to a minute. When it says that all consumers know, you can stop";

/** The drain, its end and its wait. */
export function instanceDrains(instance: InstanceJson): readonly Action[] {
  const { status, statusReason, override } = instance;
  // An override decides, so draining would change nothing.
  const isFree = override?.status === undefined;
  const isOut = status === "draining" || (status === "down" && statusReason === undefined);
  const drain: Action = {
    kind: "drain",
    title: "Drain",
    isOffered: isFree && !isOut,
    meaning: `Clients send it no new requests, and finish the open ones. ${waitInWords} the process. It stays drained after a restart, until you undrain it.`,
    fields: ["reason"],
    right: "write",
    takesOut: [instance],
    calls: ({ reason }) => [drainCall(instance, reason)],
    command: ({ reason }) => ["drain", ...nameOf(instance), ...reasonOf(reason)],
  };
  const undrain: Action = {
    kind: "undrain",
    title: "Undrain",
    isOffered: isFree && isOut,
    meaning: "Clients find it again, unless it is out of use for another reason.",
    fields: [],
    right: "write",
    replaces: drainsOf(isFree && isOut ? [instance] : []),
    calls: () => [isFree && isOut && status === "down" ? declareUpCall(instance) : undrainCall(instance)],
    command: () => ["undrain", ...nameOf(instance)],
    shortfalls: (responses) =>
      responses
        .flatMap((response) => response.instance ?? [])
        .filter(
          (now) => now.status === "draining" || (now.status !== "up" && now.override?.status !== undefined),
        )
        .map(stillInWords),
  };
  const wait: Action = {
    kind: "wait",
    title: "Wait for consumers",
    isOffered: isFree && status === "draining",
    meaning: `It changes nothing. ${waitInWords} the process.`,
    fields: [],
    right: "write",
    calls: () => [waitCall(instance)],
    command: () => ["drain", ...nameOf(instance)],
  };
  return [drain, undrain, wait];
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
  const shown = present();
  const toDrain = shown.filter(({ override }) => override?.status !== "up");
  const toUndrain = shown.filter(isDraining);
  const stillOpen = (): readonly string[] =>
    present()
      .filter(isOpen)
      .map((one) =>
        one.override?.status === undefined
          ? `${writeInstance(one)} is ${one.status}, and not drained. Drain again to include it.`
          : stillInWords(one),
      );
  const drain: Action = {
    kind: "drain",
    title: "Drain",
    isOffered: shown.some(isOpen),
    meaning: `Clients send no new requests to ${counted(toDrain.length, "instance")}, and finish the open ones. ${waitInWords} these instances. They stay drained after a restart, until you undrain them.`,
    fields: ["reason"],
    right: "write",
    instances: toDrain,
    takesOut: shown,
    calls: ({ reason }) => toDrain.map((one) => drainCall(one, reason)),
    command: ({ reason }) => ["drain", ...flags, ...reasonOf(reason)],
    shortfalls: stillOpen,
  };
  const wait: Action = {
    kind: "wait",
    title: "Wait for consumers",
    isOffered: toUndrain.length > 0 && !drain.isOffered,
    meaning: `It changes nothing. ${waitInWords} these instances.`,
    fields: [],
    right: "write",
    instances: shown,
    calls: () => shown.toSorted((left, right) => left.revision - right.revision).map(waitCall),
    command: () => ["drain", ...flags],
    shortfalls: stillOpen,
  };
  const undrain: Action = {
    kind: "undrain",
    title: "Undrain",
    isOffered: toUndrain.length > 0,
    meaning: `The drain ends for ${counted(toUndrain.length, "instance")}, whoever began it. Clients find those whose checks pass.`,
    fields: [],
    right: "write",
    instances: toUndrain,
    replaces: drainsOf(toUndrain),
    calls: () => toUndrain.map(undrainCall),
    command: () => ["undrain", ...flags],
    shortfalls: () => present().filter(isDraining).map(stillInWords),
  };
  return [drain, wait, undrain];
}

function isDraining({ status }: InstanceJson): boolean {
  return status === "draining";
}

function isOpen(instance: InstanceJson): boolean {
  return !isDraining(instance) && instance.override?.status !== "down";
}

function drainsOf(instances: readonly InstanceJson[]): ReadonlyMap<string, string> {
  return new Map(instances.map((one) => [writeInstance(one), one.statusReason ?? one.status]));
}

function stillInWords(instance: InstanceJson): string {
  const remark = remarkOn(instance);
  return `${writeInstance(instance)} is still ${instance.status}${remark === "" ? "" : `: ${remark}`}.`;
}

function drainCall(instance: InstanceJson, reason: string): ApiRequest {
  const body = { ...(reason !== "" && { reason }), waitMs: 5_000 };
  return {
    method: "POST",
    path: `${instancePath(instance)}/drain`,
    body,
    drains: instance.service,
    ifGone: ifGone(instance, "done"),
  };
}

function waitCall(instance: InstanceJson): ApiRequest {
  return {
    method: "GET",
    path: `${instancePath(instance)}/drain?subscribers=true`,
    drains: instance.service,
  };
}

function undrainCall(instance: InstanceJson): ApiRequest {
  return {
    method: "DELETE",
    path: `${instancePath(instance)}/drain?ifRevision=${instance.revision}`,
    ifGone: ifGone(instance, "failed"),
  };
}

/** For an instance that has declared itself down. */
function declareUpCall(instance: InstanceJson): ApiRequest {
  return {
    method: "PATCH",
    path: instancePath(instance),
    body: { status: "up" },
    ifGone: ifGone(instance, "failed"),
  };
}

function reasonOf(reason: string): readonly string[] {
  return reason === "" ? [] : ["--reason", reason];
}
