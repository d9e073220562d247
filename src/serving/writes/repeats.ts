/**
 * Makes a conditional write take effect once, however often its request is sent with one `Idempotency-Key`.
 *
 * The state keeps one result for each key. But such a request decides by the state, so its repeat makes another command,
 * and a conflict needs a further attempt. So each attempt has a numbered key, and a number is used only after the attempt
 * before it has failed in the log. Then at most one attempt succeeds, whichever members make them.
 */

import { createHash, hash } from "node:crypto";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Comparison, Operation } from "../../state/keyspace/model.ts";
import type { Caller } from "../contract.ts";
import { Conflict, writeIf } from "./update.ts";

/** Each attempt looks up all earlier ones. */
const attemptsMax = 1_000;

interface CheckedRequest {
  readonly exchange: { readonly request: { readonly method?: string | undefined } };
  readonly params: object;
  readonly query: object;
  readonly body: unknown;
  readonly options: { readonly idempotencyKey: string | null };
}

/** The same for a request and its repeats. Null without an `Idempotency-Key`. */
export function repeatIdOf({ exchange, params, query, body, options }: CheckedRequest): string | null {
  if (options.idempotencyKey === null) return null;
  return createHash("sha256")
    .update(JSON.stringify([options.idempotencyKey, exchange.request.method, params, query]))
    .update(body instanceof Uint8Array ? body : JSON.stringify([body]))
    .digest("base64url");
}

/** What this member knows of a request: the revision of its effect, or else the key for its next attempt. */
export function progressOf(
  caller: Caller,
  repeatId: string | null,
): { readonly revision: number | null; readonly idempotencyKey: string | null } {
  if (repeatId === null) return { revision: null, idempotencyKey: null };
  for (let number = 0; number < attemptsMax; number += 1) {
    const idempotencyKey = hash("sha256", `${repeatId} ${number}`, "base64url");
    const kept = caller.view.keptResult(caller.name, idempotencyKey);
    if (kept === null) return { revision: null, idempotencyKey };
    if (kept.ok && kept.kind === "transaction" && kept.succeeded)
      return { revision: kept.revision, idempotencyKey: null };
  }
  const why = `This request has failed ${attemptsMax} times with one Idempotency-Key. Use a new one.`;
  throw new RollcallError("conflict", why);
}

/** `writeIf` with a key of `progressOf`. It also throws a Conflict if a repeat has used the key first. */
export async function writeOnceIf(
  caller: Caller,
  compare: readonly Comparison[],
  operations: readonly Operation[],
  limits: { readonly timeoutMs: number; readonly idempotencyKey: string | null },
): Promise<number> {
  try {
    return await writeIf(caller, compare, operations, limits);
  } catch (error) {
    const isOfRepeat = error instanceof RollcallError && error.subcode === "idempotency_key_reused";
    throw isOfRepeat ? new Conflict("conflict", "The request was repeated concurrently.") : error;
  }
}
