// What a benchmark concludes from its figures. A limit depends on the machine, so it is only reported. A wrong result
// is a fault on any machine.

export const exitStatus = { wrong: 1, notMeasured: 2 };

/** A limit that ends a benchmark before it has all its figures. */
export class LimitReached extends Error {}

export function reportLimit(what: string): void {
  console.log(`  limit: ${what}`);
}

export function reportWrong(what: string): void {
  console.log(`  WRONG: ${what}`);
  process.exitCode = exitStatus.wrong;
}
