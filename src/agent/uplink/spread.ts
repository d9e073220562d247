/** A pause between half of `ms` and all of it, so that agents do not act in step. */
export function spread(ms: number): number {
  return (ms * (1 + Math.random())) / 2;
}
