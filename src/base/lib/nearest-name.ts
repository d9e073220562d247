/**
 * Finds the name that was probably meant, for messages such as: unknown option "electoin-ms"; did you mean
 * "election-ms"?
 */

/**
 * The candidate that needs the fewest edits to become `name`, at most two and at most a third of the name. Without
 * one, the only candidate that begins with `name`, if that has three characters. Case is ignored.
 */
export function nearestName(name: string, candidates: readonly string[]): string | null {
  const editsMax = Math.min(2, Math.floor(name.length / 3));
  let nearest: string | null = null;
  let fewest = editsMax + 1;
  for (const candidate of candidates) {
    if (Math.abs(name.length - candidate.length) > editsMax) continue;
    const edits = editDistance(name.toLowerCase(), candidate.toLowerCase());
    if (edits < fewest) {
      nearest = candidate;
      fewest = edits;
    }
  }
  return nearest ?? completionOf(name, candidates);
}

function completionOf(start: string, candidates: readonly string[]): string | null {
  if (start.length < 3) return null;
  const [first = null, ...others] = candidates.filter((candidate) =>
    candidate.toLowerCase().startsWith(start.toLowerCase()),
  );
  return others.length === 0 ? first : null;
}

/**
 * Insertions, deletions, replacements and swaps of neighbours (optimal string alignment) that turn `left`
 * into `right`.
 */
function editDistance(left: string, right: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: right.length + 1 }, (_, column) => column);
  for (let row = 1; row <= left.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const replaced = at(last, column - 1) + (left[row - 1] === right[column - 1] ? 0 : 1);
      let edits = Math.min(at(last, column) + 1, at(current, column - 1) + 1, replaced);
      const swapped =
        row > 1 && column > 1 && left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1];
      if (swapped) edits = Math.min(edits, at(beforeLast, column - 2) + 1);
      current.push(edits);
    }
    beforeLast = last;
    last = current;
  }
  return at(last, right.length);
}

function at(row: readonly number[], column: number): number {
  return row[column] ?? 0;
}
