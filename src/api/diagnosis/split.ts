/**
 * How a traffic split shares the calls of a service among its versions, which consumers may not follow it, and which
 * versions have no share by mistake.
 */

import type { ClientList, ClusterClient, InstanceJson, ServiceJson } from "../types.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { partsOf, sumOf, writeSplit, type TrafficSplitJson } from "../../base/lib/traffic-split.ts";
import { counted } from "../../base/lib/in-words.ts";
import { scaleFor } from "../../base/lib/split-scale.ts";
import { finish } from "../../base/lib/steps.ts";
import { shellWord, writeInstance, writeName } from "../../base/lib/written-names.ts";
import { flagFor, titleOf } from "./service.ts";
import { verdict, type Verdict } from "./verdict.ts";
import { gapsIn } from "./clients.ts";
import { printableLine } from "../../base/lib/printable.ts";

export interface VersionShare {
  /** Null for instances without a version. */
  readonly version: string | null;
  /** Its share in the traffic split; null if that does not name it. */
  readonly percent: number | null;
  /** How many of its instances are up. */
  readonly up: number;
  /** The target: its percentage from consumers that follow the split. Without instances that are up, it is 0. */
  readonly callsPercent: number;
  /** Its percentage from consumers that call all instances that are up equally often. */
  readonly evenPercent: number;
}

type Facts = Pick<InstanceJson, "version" | "status" | "weight">;

/** All versions that have an instance or a share, sorted. */
export function sharesOf(
  given: TrafficSplitJson | undefined,
  instances: readonly Facts[],
): readonly VersionShare[] {
  const split = Object.entries(given ?? {});
  const up = instances.filter(({ status }) => status === "up");
  const callable = up.filter(({ weight }) => weight > 0);
  const parts = partsOf(split, callable, ({ version }) => version);
  const percents = parts.reduce((sum, { percent }) => sum + percent, 0);
  const named = split.map(([version]) => version);
  const versions = new Set([...named, ...instances.map(({ version = null }) => version)]);
  return [...versions]
    .toSorted((left, right) => ((left ?? "") < (right ?? "") ? -1 : 1))
    .map((version) => {
      const isOf = (one: Facts): boolean => (one.version ?? null) === version;
      const shares = parts.map(
        ({ percent, instances: all }) => (percent / percents) * (weightOf(all.filter(isOf)) / weightOf(all)),
      );
      return {
        version,
        percent: split.find(([name]) => name === version)?.[1] ?? null,
        up: up.filter(isOf).length,
        callsPercent: 100 * shares.reduce((sum, share) => sum + share, 0),
        evenPercent: (100 * up.filter(isOf).length) / Math.max(1, up.length),
      };
    });
}

function weightOf(instances: readonly Pick<Facts, "weight">[]): number {
  return instances.reduce((sum, { weight }) => sum + weight, 0);
}

/** Such as `5%` or `0.3%`. */
export function percentInWords(percent: number): string {
  return `${Math.round(percent * 10) / 10}%`;
}

/** A sentence for each version that has no share, and still gets calls because of its listed weight. */
export function leftoversInWords(
  { namespace, name }: Pick<ServiceJson, "namespace" | "name">,
  given: TrafficSplitJson | undefined,
  instances: readonly (Facts & Pick<InstanceJson, "id">)[],
): readonly string[] {
  const callable = instances
    .filter(({ status, weight }) => status === "up" && weight > 0)
    .map(({ id, version = null, weight }) => ({ id, version, weight }));
  const scale = finish(scaleFor(Object.entries(given ?? {}), callable));
  const listed = callable.map((one) => ({ ...one, weight: scale(one) }));
  return sharesOf(given, instances).flatMap(({ version, callsPercent }) => {
    const own = listed.filter((one) => one.version === version);
    if (callsPercent > 0 || own[0] === undefined) return [];
    const percent = Number(((100 * weightOf(own)) / weightOf(listed)).toPrecision(2));
    const [which, how] =
      version === null
        ? [
            "instances without a version",
            `drain each of them, as in: ${rollcall} drain ${writeInstance({ service: name, id: own[0].id })}`,
          ]
        : [`version ${version}`, `run: ${rollcall} drain ${writeName(name)} --version ${shellWord(version)}`];
    return printableLine(
      `Consumers that follow the weights of Nacos or Consul still send ${percent}% of their calls to ${which}. To stop that, ${how}${flagFor(namespace)}`,
    );
  });
}

type Following = NonNullable<ClusterClient["followsSplit"]>;

/** Members cannot see how another client balances. */
export function followingOf(protocol: string, isNodeClient = false): Following {
  if (protocol === "xds") return "always";
  if (protocol === "native") return isNodeClient ? "always" : "ifNodeClient";
  return ["nacos", "consul", "dns", "text"].includes(protocol) ? "ifWeighted" : "never";
}

/** Their lists give a reader nothing to filter by, so they leave out a version at 0%. */
const bareProtocols = ["dns", "text", "header", "mdns"];

const doubts = [
  ["never", false, "These consumers ignore the split"],
  ["never", true, "These consumers get no version at 0%, but cannot follow other percentages"],
  ["ifWeighted", false, "These consumers follow the split only if they balance by weight"],
  [
    "ifWeighted",
    true,
    "These consumers get no version at 0%, and follow other percentages only if they balance by SRV records or by ?column=weight",
  ],
  ["ifNodeClient", false, "These consumers follow the split only if they use the Node client"],
] as const satisfies readonly (readonly [Following, isBare: boolean, string])[];

const consumersShown = 10;

/** The consumers that may not follow a split. Prometheus calls no instance on behalf of users. */
export function doubtfulAmong({ clients }: ClientList): readonly ClusterClient[] {
  return clients.filter(
    ({ protocol, followsSplit }) => followsSplit !== "always" && protocol !== "prometheus",
  );
}

/** Why a split may miss its target, in sentences. Empty if all recorded consumers follow it. Null: they are not known. */
export function doubtsInWords(
  consumers: ClientList | null,
  shares: readonly VersionShare[],
): readonly string[] {
  const doubtful = consumers === null ? [] : doubtfulAmong(consumers);
  const sentences = doubts.flatMap(([following, isBare, words]) => {
    const names = doubtful
      .filter(
        ({ followsSplit, protocol }) =>
          followsSplit === following && bareProtocols.includes(protocol) === isBare,
      )
      .map(consumerInWords);
    const more = names.length > consumersShown ? `, and ${names.length - consumersShown} more` : "";
    return names.length === 0 ? [] : `${words}: ${names.slice(0, consumersShown).join(", ")}${more}.`;
  });
  sentences.push(...(consumers === null ? ["The consumers could not be read."] : gapsIn(consumers)));
  const even = shares
    .filter(({ up }) => up > 0)
    .map(({ version, evenPercent }) => `${percentInWords(evenPercent)} to ${version ?? "no version"}`);
  if (sentences.length > 0 && even.length > 0)
    sentences.push(
      `A consumer that ignores the split and calls all instances equally sends ${even.join(", ")}.`,
    );
  return sentences.map(printableLine);
}

function consumerInWords({ address, protocol, token, reads }: ClusterClient): string {
  const details = [protocol, token !== null && `token ${token}`, reads === "list" && "reads many services"];
  return `${address} (${details.filter(Boolean).join(", ")})`;
}

/** A version that was deployed after the split was set has no share if the split leaves nothing for it. */
export function problemsOfSplit(
  service: Pick<ServiceJson, "namespace" | "name">,
  given: TrafficSplitJson | undefined,
  instances: readonly Facts[],
): readonly Verdict[] {
  const { namespace, name } = service;
  const split = Object.entries(given ?? {});
  if (sumOf(split) < 100) return [];
  const leftOut = sharesOf(given, instances).filter(
    ({ percent, up, callsPercent }) => percent === null && up > 0 && callsPercent === 0,
  );
  const written = `${writeName(name)}${flagFor(namespace)}`;
  return leftOut.map(({ version, up }) =>
    verdict("version_left_out", {
      namespace,
      service: name,
      problem: `${counted(up, "instance")} of ${titleOf(service)} with ${version === null ? "no version" : `version ${version}`} ${up === 1 ? "has" : "have"} no share of the calls: the traffic split ${writeSplit(split)} leaves nothing for other versions.`,
      advice: `To end the split: ${rollcall} split ${written} --clear`,
    }),
  );
}
