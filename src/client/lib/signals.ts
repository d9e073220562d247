/** Combines abort signals. */

const sources = new WeakMap<AbortSignal, readonly AbortSignal[]>();

/**
 * Aborts when `own` or the caller's signal does. Unlike `AbortSignal.any`, it keeps the caller's signal alive. Node 20
 * would collect that of `AbortSignal.timeout()` before it fires: https://github.com/nodejs/node/issues/57867
 */
export function eitherSignal(own: AbortSignal, callers: AbortSignal | null | undefined): AbortSignal {
  if (callers === undefined || callers === null) return own;
  const either = AbortSignal.any([own, callers]);
  sources.set(either, [own, callers]);
  return either;
}
