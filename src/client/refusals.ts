/** Failures of background work that do not pass by themselves, such as an ended token. The program must hear of them. */

import { RegistryError } from "./errors.ts";

/** Whether the registry has said no, and will say so again until somebody changes something. */
export function isRefusal(error: unknown): error is RegistryError {
  if (!(error instanceof RegistryError)) return false;
  return (
    error.code === "storage_full" ||
    (!error.retryable && (error.status !== null || error.cause !== undefined))
  );
}

/** Besides failures of the registry, a call can only throw what the program's `token` function has caused. */
export function asRegistryError(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error;
  const reason = Error.isError(error) ? error.message : String(error);
  return new RegistryError("unauthenticated", `the token function has failed: ${reason}`, {
    cause: error ?? reason,
  });
}

/** Why one kind of request fails at present. */
export class Trouble {
  #error: RegistryError | null = null;
  /** The codes of the refusals since the last success. */
  readonly #causes = new Set<string>();

  /** A refusal says more than a timeout after it, so it stays until a request succeeds. */
  get error(): RegistryError | null {
    return this.#error;
  }

  /** Returns whether it is a refusal with a new cause. */
  failed(error: RegistryError): boolean {
    if (!isRefusal(error)) {
      if (this.#causes.size === 0) this.#error = error;
      return false;
    }
    const isNew = !this.#causes.has(error.code);
    this.#error = error;
    this.#causes.add(error.code);
    return isNew;
  }

  succeeded(): void {
    this.#error = null;
    this.#causes.clear();
  }
}

export function warnOfRefusal(subject: string, error: RegistryError): void {
  process.emitWarning(`a request for ${subject} was refused: ${error.message}`, { code: "ROLLCALL_REFUSED" });
}
