/** What a link reports of itself, what is wrong with it, and whether the old registry can be switched off. */

import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { verdict, type Verdict } from "./verdict.ts";

/** Which side's persistent keys are copied: `in` is from the other registry into this cluster. */
export type KeysDirection = "in" | "out";

/** The id of the instance that holds a link's settings. */
export const recordId = "settings";
/** A link that could not read or write for this long is stale, and registers itself as down. An incomplete one is starting. */
export const staleMs = 30_000;
/** The digests of this many notes fit into a value of metadata. */
export const acknowledgedMax = 1_300;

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

export interface ReportedNote {
  readonly id: string;
  readonly why: string;
  /** Of a persistent key that differs: what `links acknowledge` stores for its present values. Empty if it cannot yet. */
  readonly keyDigest?: string;
}

/** It changes only when something happens, so an idle link causes no revision. */
export interface LinkReport {
  /** Sides that cannot be read, and flows that cannot write. `since`: milliseconds since 1970. */
  readonly failures: readonly { readonly name: string; readonly since: number; readonly reason: string }[];
  readonly flows: readonly FlowReport[];
  /** The command refuses to work with a process that lacks it, because a reversal would delete keys. */
  readonly comparesBothWays?: true;
  /** What was skipped, held or copied in part. */
  readonly notes: Sample<ReportedNote>;
  /** The notes that an operator has acknowledged. They are not in `notes`. */
  readonly acknowledged: LinkReport["notes"];
  /** What is still at the old registry, as far as the link follows it. Null for Kubernetes and regions. */
  readonly left: (Remains & { readonly keysDirection: KeysDirection | null }) | null;
  /** Sentences. Null until they are tested. */
  readonly missingRights: readonly string[] | null;
  /** The services at the other registry that have copies of other links, with the marks of those links. */
  readonly foreign?: Sample<readonly [mark: string, service: string]>;
}

export interface Remains {
  readonly providers: number;
  readonly services: Sample<readonly [name: string, providers: number]>;
  /** Sessions, and keys with a lease or session that announce no provider: locks and elections. */
  readonly leased: Sample<string>;
  /** Consumers that announce themselves. */
  readonly readers?: Sample<string>;
  /** Persistent keys that this cluster lacks. */
  readonly uncopied: Sample<string>;
}

/** The whole old registry. `unknown`: what could not be seen, in sentences. */
export interface Survey {
  readonly left: Remains;
  readonly unknown: readonly string[];
  /** What no link can find out at this registry, so that the operator must. */
  readonly caveats: readonly string[];
}

/** The persistent keys of both sides. */
export type Comparison = { readonly differences: number } | { readonly failure: string };

/** The last answers of the working process. `revision`: of the record that had the question. */
export interface Answers {
  readonly survey?: Survey & { readonly revision: number };
  readonly comparison?: Comparison & { readonly revision: number };
}

/** Each is a field in the metadata of the record, and its answer has the same name in that of the process. */
export const questions = ["survey", "comparison"] as const;
export type Question = (typeof questions)[number];

export interface Link {
  readonly name: string;
  readonly url: string;
  /**
   * `copying`: it has differences to write. `incomplete`: it lacks a right, or something cannot be copied as it is.
   * `keys differ`: an operator has acknowledged that. `stale`: it cannot read or write a side.
   */
  readonly state: "in sync" | "keys differ" | "copying" | "incomplete" | "stale" | "stopped";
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
  const report = parsed(workingOf(processes)?.metadata["report"]);
  return {
    name,
    url: record.metadata["url"] ?? "",
    state: stateOf(report),
    standbys: processes.filter(({ metadata }) => !metadata["report"]).length,
    report,
  };
}

/** A killed process stays listed for a moment beside its successor. */
function workingOf(instances: readonly Registered[]): Registered | undefined {
  return instances
    .filter(({ metadata }) => metadata["report"])
    .sort((left, right) => Number(right.metadata["term"]) - Number(left.metadata["term"]))[0];
}

export function answerIn<Asked extends Question>(
  instances: readonly Registered[],
  question: Asked,
): Answers[Asked] | undefined {
  const text = workingOf(instances)?.metadata[question];
  return text ? (JSON.parse(text) as Answers[Asked]) : undefined;
}

export function digestsIn(text = ""): readonly string[] {
  return text.split(",").filter((digest) => digest !== "");
}

/** The digests of notes: those in the record, and those that the working process reports besides. */
export function acknowledgementsIn(instances: readonly Registered[]) {
  return {
    stored: digestsIn(instances.find(({ id }) => id === recordId)?.metadata["acknowledged"]),
    open: digestsIn(workingOf(instances)?.metadata["unacknowledged"]),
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
  if (report.missingRights === null || report.flows.some(({ pending }) => pending !== 0)) return "copying";
  if (isIncomplete(report)) return "incomplete";
  return report.flows.some(({ name, skipped }) => name.startsWith("keys ") && skipped > 0)
    ? "keys differ"
    : "in sync";
}

/** Copies of providers that are kept after a doubtful list do not count: they go by themselves. */
export function isIncomplete({ missingRights, notes, flows }: LinkReport): boolean {
  const held = flows.reduce((sum, flow) => sum + (flow.name.startsWith("keys ") ? 0 : flow.held), 0);
  return Boolean(missingRights?.length) || notes.total > held;
}

export function howToSettle(name: string): string {
  const command = `${rollcall} links settle ${name} KEY --keep`;
  return `If the other registry is right, run: ${command} there. If this cluster is right: ${command} here`;
}

/** Why the link does not do its work now, in sentences. */
export function whyNotWorking({ state, report }: Link, nowMs: number): readonly string[] {
  if (report === null) return ["No process of this link works, so its copies are not updated."];
  const failures = report.failures.map(
    ({ name, since, reason }) =>
      `${name} has failed for ${timeInWords(Math.max(0, nowMs - since))}: ${reason}`,
  );
  if (state === "stale") return failures;
  const { missingRights } = report;
  // After a move, it no longer matters what the copies at the old registry lack.
  const isOpen = report.left === null && state === "incomplete" && missingRights?.length === 0;
  return [
    ...(missingRights ?? []),
    ...(state === "copying" ? ["The link is still copying."] : []),
    ...(isOpen ? ["Not everything is copied as it is."] : []),
  ];
}

/** Why the old registry cannot be switched off, as far as the link knows without a survey. */
export function obstaclesOf(link: Link, nowMs: number): readonly string[] {
  return [...whyNotWorking(link, nowMs), ...remainsOf(link)];
}

/** What still depends on the old registry, as far as the link follows it, in sentences. */
function remainsOf({ name, report }: Link): readonly string[] {
  if (report?.left == null) return [];
  const sum = (field: "held" | "skipped", way: string): number =>
    report.flows.filter((flow) => flow.name.endsWith(way)).reduce((total, flow) => total + flow[field], 0);
  const [held, skipped] = [sum("held", " in"), sum("skipped", "keys in") + sum("skipped", "keys out")];
  return [
    ...remainsInWords(report.left),
    held > 0 && `Missing from a doubtful list, and perhaps still there: ${counted(held, "original")}.`,
    skipped > 0 && `Not equal on both sides: ${counted(skipped, "persistent key")}. ${howToSettle(name)}`,
    report.left.keysDirection === "in" &&
      `Persistent keys are still written there. Pause their writers, then run: ${rollcall} links reverse ${name} --direction out`,
  ].filter((sentence) => sentence !== false);
}

function remainsInWords({ providers, services, leased, readers, uncopied }: Remains): readonly string[] {
  const consumers = readers?.total ?? 0;
  return [
    providers > 0 &&
      `Still registered there: ${counted(providers, "provider")} of ${counted(services.total, "service")}.`,
    consumers > 0 && `Still reading there: ${counted(consumers, "consumer")}. They can move one by one.`,
    leased.total > 0 &&
      `Held by clients there, perhaps as locks: ${leased.total} ${leased.total === 1 ? "key or session" : "keys or sessions"}. Move their users together.`,
    uncopied.total > 0 &&
      `Only there: ${counted(uncopied.total, "persistent key")}. Copy them with --keys, settle those that it covers already, or delete them.`,
  ].filter((sentence) => sentence !== false);
}

/** The old registry can be switched off when this and `obstaclesOf` are empty. */
export function remainsInSurvey({ left, unknown }: Survey): readonly string[] {
  return [...remainsInWords(left), ...unknown.map((what) => `Not known: ${what}`)];
}

/** After a survey that has found nothing. No registry tells a link who reads from it. */
export const nothingRemains =
  "No provider, lock or uncopied key is left at the old registry, so it can be switched off. The link cannot see its readers: check these first.";

/** For a service in the namespace of links. Its counts are enough, so every member can judge. */
export function problemsOfLink({
  namespace,
  name: service,
  instances,
}: {
  readonly namespace: string;
  readonly name: string;
  readonly instances: Readonly<Record<"total" | "down" | "starting", number>>;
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
        advice: `Start it again, or remove it: ${rollcall} links remove ${name}`,
      }),
    ];
  }
  const advice = `See why: ${rollcall} links status ${name}`;
  if (instances.down > 0) {
    const problem = `The link ${name} cannot read or write one of its sides, so its copies may be out of date.`;
    return [verdict("link_stale", { ...place, problem, advice })];
  }
  if (instances.starting === 0) return [];
  const problem = `The link ${name} cannot copy everything as it is, so consumers on one side may miss something.`;
  return [verdict("link_incomplete", { ...place, problem, advice })];
}
