/** What a link reports of itself, what is wrong with it, and whether the old registry can be switched off. */

import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { verdict, type Verdict } from "./verdict.ts";

/** Which side's lasting keys are copied: `in` is from the other registry into this cluster. */
export type KeysDirection = "in" | "out";

/** The id of the instance that holds a link's settings. */
export const recordId = "settings";
/** A link that could not read or write for this long is stale, and registers itself as down. */
export const staleMs = 30_000;

/** A list that may be cut short. */
export interface Sample<Item> {
  readonly total: number;
  readonly items: readonly Item[];
}

export interface FlowReport {
  readonly name: string;
  readonly copies: number;
  /** Differences that are not written yet. Null until both sides are listed. */
  readonly pending: number | null;
  /** Copies whose original is missing from a doubtful list. */
  readonly held: number;
  readonly skipped: number;
}

/** It changes only when something happens, so an idle link causes no revision. */
export interface LinkReport {
  /** Sides that cannot be read, and flows that cannot write. `since`: milliseconds since 1970. */
  readonly failures: readonly { readonly name: string; readonly since: number; readonly reason: string }[];
  readonly flows: readonly FlowReport[];
  /** What was skipped, held or copied in part. */
  readonly notes: Sample<{ readonly id: string; readonly why: string }>;
  /** What is still at the old registry. Null for Kubernetes and regions. */
  readonly left: {
    readonly providers: number;
    readonly services: Sample<readonly [name: string, providers: number]>;
    /** Keys with a lease or session that announce no provider: locks, elections, consumers. */
    readonly leased: Sample<string>;
    /** Lasting keys that this cluster lacks, among those that the link sees. */
    readonly uncopied: Sample<string>;
    /** Null if lasting keys are not copied. */
    readonly keysDirection: KeysDirection | null;
  } | null;
}

export interface Link {
  readonly name: string;
  readonly url: string;
  /** `copying`: it has differences to write. `stale`: it cannot read or write a side. */
  readonly state: "in sync" | "copying" | "stale" | "stopped";
  readonly standbys: number;
  /** Null while no process works. */
  readonly report: LinkReport | null;
}

interface Registered {
  readonly id: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/** A link, from the instances of its service. Null if it has no record. */
export function linkOf(name: string, instances: readonly Registered[]): Link | null {
  const record = instances.find(({ id }) => id === recordId);
  if (record === undefined) return null;
  const processes = instances.filter((one) => one !== record);
  // A killed process stays listed for a moment beside its successor.
  const reporting = processes.filter(({ metadata }) => metadata["report"]);
  const [working] = reporting.toSorted(
    (left, right) => Number(right.metadata["term"]) - Number(left.metadata["term"]),
  );
  const report = parsed(working?.metadata["report"]);
  return {
    name,
    url: record.metadata["url"] ?? "",
    state: stateOf(report),
    standbys: processes.length - reporting.length,
    report,
  };
}

function parsed(text: string | undefined): LinkReport | null {
  try {
    const report = JSON.parse(text ?? "") as LinkReport;
    return Array.isArray(report.flows) && Array.isArray(report.failures) ? report : null;
  } catch {
    return null;
  }
}

export function stateOf(report: LinkReport | null): Link["state"] {
  if (report === null) return "stopped";
  if (report.failures.length > 0) return "stale";
  return report.flows.every(({ pending }) => pending === 0) ? "in sync" : "copying";
}

/** Why the link does not do its work now, in sentences. */
export function troublesOf({ state, report }: Link, nowMs: number): readonly string[] {
  if (report === null) return ["No process of this link works, so its copies are not updated."];
  const failures = report.failures.map(
    ({ name, since, reason }) =>
      `${name} has failed for ${timeInWords(Math.max(0, nowMs - since))}: ${reason}`,
  );
  return state === "copying" ? ["The link is still copying."] : failures;
}

/** What still depends on the old registry, in sentences. It can be switched off when this and `troublesOf` are empty. */
export function remainsOf({ name, report }: Link): readonly string[] {
  if (report?.left == null) return [];
  const { providers, services, leased, uncopied, keysDirection } = report.left;
  const sum = (field: "held" | "skipped", way: string): number =>
    report.flows.filter((flow) => flow.name.endsWith(way)).reduce((total, flow) => total + flow[field], 0);
  const [held, skipped] = [sum("held", " in"), sum("skipped", "keys in") + sum("skipped", "keys out")];
  return [
    providers > 0 &&
      `Still registered there: ${counted(providers, "provider")} of ${counted(services.total, "service")}.`,
    held > 0 && `Missing from a doubtful list, and perhaps still there: ${counted(held, "original")}.`,
    leased.total > 0 &&
      `Held by clients there, perhaps as locks: ${counted(leased.total, "key")}. Move their users together.`,
    uncopied.total > 0 &&
      `Only there: ${counted(uncopied.total, "lasting key")}. Copy them with --keys, or delete them.`,
    skipped > 0 && `Not equal on both sides: ${counted(skipped, "lasting key")}.`,
    keysDirection === "in" &&
      `Lasting keys are still written there. Pause their writers, then run: ${rollcall} link reverse ${name}`,
  ].filter((sentence) => sentence !== false);
}

/** When nothing remains. No registry tells a link who reads from it. */
export const nothingRemains =
  "No provider is left at the old registry, so it can be switched off. The link cannot see its readers, or keys outside its prefixes: check these first.";

/** For a service in the namespace of links. Its counts are enough, so every member can judge. */
export function problemsOfLink({
  namespace,
  name: service,
  instances,
}: {
  readonly namespace: string;
  readonly name: string;
  readonly instances: Readonly<Record<"total" | "down", number>>;
}): readonly Verdict[] {
  // The other services there hold a link's election and its ledger.
  if (service.includes(":") || instances.total === 0) return [];
  const place = { namespace, service };
  // The name goes into a command that will be pasted, and anybody with a token can register a service there.
  const name = service.replaceAll(/[^a-z0-9-]/g, "?");
  if (instances.total === 1) {
    const problem = `The link ${name} has no running process, so its copies are not updated and most expire after ten minutes.`;
    return [
      verdict("link_stopped", {
        ...place,
        problem,
        advice: `Start it again, or remove it: ${rollcall} link remove ${name}`,
      }),
    ];
  }
  if (instances.down === 0) return [];
  const problem = `The link ${name} cannot read or write one of its sides, so its copies may be out of date.`;
  return [verdict("link_stale", { ...place, problem, advice: `See why: ${rollcall} link status ${name}` })];
}
