/**
 * Responses to reads of keys, encoded once for each revision: the consumers of a service all send the same request.
 * Building and encoding a list of ten keys is a fifth of what its request costs.
 */

import type { Consumed } from "./clients.ts";
import type { Caller } from "./contract.ts";

/** Of one revision. Further responses are not kept. */
const bytesMax = 4 * 1024 * 1024;

interface Response {
  readonly encoded: Uint8Array;
  /** Every caller that gets the response is recorded as a consumer of this. */
  readonly consumed: Consumed | null;
}

export class ResponseCache {
  #responses = new Map<string, Response>();
  #bytes = 0;
  #revision = -1;

  /** `request`: the protocol, and everything but the state and the token that the response depends on. */
  find(caller: Caller, request: string): Uint8Array | null {
    const { view, core } = caller;
    if (view.revision !== this.#revision) {
      if (this.#bytes > 0) this.#responses = new Map();
      [this.#revision, this.#bytes] = [view.revision, 0];
    }
    const known = this.#responses.get(keyOf(caller, request));
    if (known?.consumed) core.clients.reads(caller, known.consumed);
    return known?.encoded ?? null;
  }

  /** After `find` has found nothing. `revision`: the one that the response was read at. Returns its bytes. */
  keep(caller: Caller, request: string, revision: number, response: Response): Uint8Array {
    if (response.consumed !== null) caller.core.clients.reads(caller, response.consumed);
    if (revision !== this.#revision) return response.encoded;
    const key = keyOf(caller, request);
    this.#bytes += 128 + key.length + response.encoded.length;
    if (this.#bytes <= bytesMax) this.#responses.set(key, response);
    return response.encoded;
  }
}

function keyOf({ rights }: Caller, request: string): string {
  return `${rights.scope.length} ${rights.scope}${request}`;
}
