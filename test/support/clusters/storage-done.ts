/** Turns a storage operation with a callback into a promise. */

import type { StorageDone } from "../../../src/cluster/replica/ports.ts";

/** Rejects if the operation fails. */
export function ended(start: (done: StorageDone) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start((failure) => (failure === null ? resolve() : reject(new Error(failure.message))));
  });
}
