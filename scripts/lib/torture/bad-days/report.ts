/** The figures of a day, whether it passed, and the tables that show them. */

import { failures, noCalls, type Counts } from "./calls.ts";
import { isGood, type Outcome } from "./losses.ts";
import { longest, type Span, type Stays } from "./stays.ts";

export interface Row {
  readonly protocol: string;
  readonly calls: Counts;
  readonly losses: Outcome;
  /** Null if no provider died. */
  readonly stays: Stays | null;
}

export interface Report {
  readonly rows: readonly Row[];
  /** Whether the lists became complete after a fault, and all holds ended. */
  readonly isCalm: boolean;
  /** Why the members held expiry during the day. */
  readonly holdReasons: readonly string[];
  /** The logs of all members. */
  readonly log: string;
}

/** A day as it was played in each variant. The first play decides whether it passes, and the others are for comparison. */
export interface Played {
  readonly title: string;
  /** Null if the play ended with an error. */
  readonly reports: readonly (Report | null)[];
}

/** Equal plays differ by up to this factor, and by this share of the calls where hardly any fail. */
const noise = { factor: 1.25, share: 0.01 };

/**
 * Whether all consumers, or those of one protocol, lose clearly more calls in the first play than in the second. Calls
 * to a wrong service also count by themselves, because they do harm that fewer failures of another kind do not undo.
 */
export function isWorse({ reports: [now, before] }: Played): boolean {
  if (!now || !before) return false;
  const all = sumOfCalls(now.rows);
  const margin = noise.share * (failedOf(all) + all.ok);
  const misdirectedOf = (calls: Counts): number => calls["wrong service"];
  const hasGrown = (calls: Counts, earlier: Counts): boolean =>
    [failedOf, misdirectedOf].some((count) => count(calls) > noise.factor * count(earlier) + margin);
  return (
    hasGrown(all, sumOfCalls(before.rows)) ||
    now.rows.some(({ calls }, i) => hasGrown(calls, before.rows[i]!.calls))
  );
}

export function sumOfCalls(all: readonly { readonly calls: Counts }[]): Counts {
  const total = noCalls();
  for (const result of ["ok", ...failures] as const)
    total[result] = sum(all.map(({ calls }) => calls[result]));
  return total;
}

/** Why the day fails. Empty if it passes. */
export function faultsOf(report: Report | null): readonly string[] {
  if (report === null) return ["ended with an error"];
  const among = (what: string, isHit: (row: Row) => boolean): readonly string[] => {
    const protocols = report.rows.filter(isHit).map(({ protocol }) => protocol);
    return protocols.length === 0 ? [] : [`${what} (${protocols.join(", ")})`];
  };
  return [
    ...among("living providers lost", ({ losses }) => !isGood(losses)),
    ...among("dead providers late", ({ stays }) => stays?.isLate === true),
    ...(report.isCalm ? [] : ["a list stayed incomplete, or expiry stayed held"]),
  ];
}

/** One line for each protocol and play. `variants`: what each play is called. */
export function dayTable({ reports }: Played, variants: readonly string[]): string {
  const headings = [
    [
      "",
      "",
      "failed",
      "dead",
      "wrong",
      "empty",
      "living",
      "gave up",
      "emptied",
      "all back",
      "dead listed",
      "dead listed",
      "",
    ],
    [
      "",
      "",
      "calls",
      "address",
      "service",
      "list",
      "lost",
      "lease",
      "lists",
      "after",
      "at members",
      "at consumer",
      "bound",
    ],
  ];
  const lines = reports.flatMap((report, play) =>
    (report?.rows ?? []).map((row, order) => ({ order, cells: cellsOf(row, variants[play]!) })),
  );
  if (lines.length === 0) return "  No figures.";
  const table = [
    ...headings,
    ...lines.toSorted((left, right) => left.order - right.order).map(({ cells }) => cells),
  ];
  const width = (column: number): number => Math.max(...table.map((cells) => cells[column]!.length));
  return table
    .map((cells) => cells.map((cell, column) => cell.padStart(width(column) + 2)).join(""))
    .join("\n");
}

function cellsOf({ protocol, calls, losses, stays }: Row, variant: string): readonly string[] {
  const { lost, givenUp, emptyLists, emptyByGivingUp, recoveryMs } = losses;
  const recovery = recoveryMs === null ? "never" : lost + givenUp > 0 ? seconds(recoveryMs) : "-";
  const dead =
    stays === null
      ? ["-", "-", "-"]
      : [spanText(stays.members), spanText(stays.consumer), seconds(stays.boundMs)];
  const counts = [...failures.map((failure) => calls[failure]), lost, givenUp, emptyLists + emptyByGivingUp];
  return [protocol, variant, callsText(calls), ...counts.map(number), recovery, ...dead];
}

/** In Markdown, for the manual. */
export function summaryTable(all: readonly Played[], variants: readonly string[]): string {
  const figures = ["Failed calls", "Living providers lost", "The dead stayed"];
  const headings = variants.flatMap((variant) => figures.map((name) => `${name}, ${variant}`));
  const rows = all.map(({ title, reports }) => {
    const faults = faultsOf(reports[0]!);
    return [
      title,
      ...reports.flatMap(summaryOf),
      faults.length === 0 ? "passed" : `FAILED: ${faults.join(". ")}`,
    ];
  });
  const [first, ...others] = [["Day", ...headings, "Result"], ...rows].map(
    (cells) => `| ${cells.join(" | ")} |`,
  );
  return [first, `${"|---".repeat(headings.length + 2)}|`, ...others].join("\n");
}

function summaryOf(report: Report | null): readonly string[] {
  if (report === null) return ["", "", ""];
  const { rows } = report;
  const [lost, givenUp] = [
    sum(rows.map(({ losses }) => losses.lost)),
    sum(rows.map(({ losses }) => losses.givenUp)),
  ];
  const stays = longest(rows.flatMap((row) => row.stays ?? []));
  return [
    callsText(sumOfCalls(rows)),
    givenUp > 0 ? `${lost}, and ${givenUp} gave up their lease` : String(lost),
    stays === null ? "" : spanText(stays.members),
  ];
}

function callsText(calls: Counts): string {
  const failed = failedOf(calls);
  return `${number(failed)} of ${number(failed + calls.ok)}`;
}

function failedOf(calls: Counts): number {
  return sum(failures.map((failure) => calls[failure]));
}

function spanText({ ms, isOpen }: Span): string {
  return isOpen ? `over ${Math.floor(ms / 1_000)} s` : seconds(ms);
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`;
}

function number(value: number): string {
  return value.toLocaleString("en-US");
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
