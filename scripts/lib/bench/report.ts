// The lines of a report with one figure in each.

export function print(what: string, result: string | number): void {
  console.log(`  ${what.padEnd(28)}${result}`);
}

export function inSeconds(ms: number): string {
  return ms === Infinity ? "more than the time limit" : `${(ms / 1_000).toFixed(1)} s`;
}
