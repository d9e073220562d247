/**
 * Finds the name that was probably meant, for messages such as: unknown option "electoin-ms"; did you mean
 * "election-ms"?
 */

import { closestMatch } from "leven";

/**
 * The candidate that needs the fewest edits to become `name`, at most two and at most a third of the name. Without
 * one, a candidate with the same letters, or the only one that begins with `name`. Case is ignored.
 */
export function nearestName(name: string, candidates: readonly string[]): string | null {
  const given = name.toLowerCase();
  const known = candidates.map((candidate) => candidate.toLowerCase());
  const maxDistance = Math.min(2, Math.floor(name.length / 3));
  const meant =
    closestMatch(given, known, { maxDistance }) ??
    // A swap counts as two edits, which is too many for "prot".
    known.find((one) => one.length === given.length && lettersOf(one) === lettersOf(given)) ??
    completionOf(given, known);
  return meant === undefined ? null : candidates[known.indexOf(meant)]!;
}

function lettersOf(name: string): string {
  return name.split("").sort().join("");
}

function completionOf(start: string, candidates: readonly string[]): string | undefined {
  const [first, second] = candidates.filter((candidate) => candidate.startsWith(start));
  return start.length >= 3 && second === undefined ? first : undefined;
}
