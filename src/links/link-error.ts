/** A link cannot run as it is set up. The message says what to change. */
export class LinkError extends Error {}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
