/**
 * Responses to reads of keys, encoded once for each revision: the consumers of a service all send the same request.
 * Building and encoding a list of ten keys is a fifth of what its request costs.
 */

import type { Caller } from "../../serving/contract.ts";

/** Of one revision. Further responses are not kept. */
const bytesMax = 4 * 1024 * 1024;

export class ResponseCache {
  #responses = new Map<string, Uint8Array>();
  #bytes = 0;
  #revision = -1;

  /** `request`: the protocol, and everything but the state and the token that the response depends on. */
  get({ registry, rights }: Caller, request: string, encode: () => Uint8Array): Uint8Array {
    if (registry.revision !== this.#revision) {
      if (this.#bytes > 0) this.#responses = new Map();
      [this.#revision, this.#bytes] = [registry.revision, 0];
    }
    const key = `${rights.scope.length} ${rights.scope}${request}`;
    const known = this.#responses.get(key);
    if (known !== undefined) return known;
    const response = encode();
    this.#bytes += 128 + key.length + response.length;
    if (this.#bytes <= bytesMax) this.#responses.set(key, response);
    return response;
  }
}
