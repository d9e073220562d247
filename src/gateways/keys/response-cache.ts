/**
 * Responses to reads of keys, encoded once for each revision: the consumers of a service all send the same request.
 * Building and encoding a list of ten keys is a fifth of what its request costs.
 */

import type { Consumed } from "../../serving/clients.ts";
import type { Caller } from "../../serving/contract.ts";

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
  get(caller: Caller, request: string, build: () => Response): Uint8Array {
    const { registry, rights, core } = caller;
    if (registry.revision !== this.#revision) {
      if (this.#bytes > 0) this.#responses = new Map();
      [this.#revision, this.#bytes] = [registry.revision, 0];
    }
    const key = `${rights.scope.length} ${rights.scope}${request}`;
    const { encoded, consumed } = this.#responses.get(key) ?? this.#keep(key, build());
    if (consumed !== null) core.clients.reads(caller, consumed);
    return encoded;
  }

  #keep(key: string, response: Response): Response {
    this.#bytes += 128 + key.length + response.encoded.length;
    if (this.#bytes <= bytesMax) this.#responses.set(key, response);
    return response;
  }
}
