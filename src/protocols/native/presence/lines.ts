/** Reads the lines of a request body that stays open for as long as its client lives. */

import { RollcallError } from "../../../base/lib/errors.ts";
import type { Exchange } from "../../../serving/listeners/http/exchange.ts";
import type { BodyMemory } from "../../../serving/overload/body-memory.ts";
import { clientGone } from "../../../serving/request.ts";

const newline = 0x0a;

/**
 * Ends when the client ends its body. What follows the last newline is dropped. Throws `too_large` for a line
 * of more than `bytesMax`, and `unavailable` when the connection breaks,
 * or when `memory` has no space for the line.
 */
export async function* linesOf(
  { request, response }: Exchange,
  bytesMax: number,
  memory: BodyMemory,
): AsyncGenerator<string, void> {
  let parts: Buffer[] = [];
  let bytes = 0;
  const tracked = memory.track(response, () => request.destroy());
  // Leaving the loop must not close the connection: the client still gets a response on it.
  const chunks: AsyncIterable<Buffer> = request.iterator({ destroyOnReturn: false });
  try {
    for await (let rest of chunks) {
      while (rest.length > 0) {
        const end = rest.indexOf(newline);
        const part = end < 0 ? rest : rest.subarray(0, end);
        rest = rest.subarray(part.length + 1);
        parts.push(part);
        bytes += part.length;
        tracked.add(part.length);
        if (bytes > bytesMax)
          throw new RollcallError("too_large", `A line may be up to ${bytesMax} bytes long.`);
        if (end < 0) continue;
        yield Buffer.concat(parts).toString();
        tracked.add(-bytes);
        parts = [];
        bytes = 0;
      }
    }
  } catch (error) {
    throw error instanceof RollcallError ? error : clientGone();
  }
}

/**
 * The first line, which says what the connection is for. Throws `invalid_argument` if there is none within
 * `timeoutMs`.
 */
export function firstOf(lines: AsyncGenerator<string, void>, timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const refuse = (detail: string): void => reject(new RollcallError("invalid_argument", detail));
    const timer = setTimeout(
      () => refuse(`The first line did not arrive within ${timeoutMs} ms.`),
      timeoutMs,
    );
    lines
      .next()
      .then(({ value }) => {
        if (value !== undefined) resolve(value);
        else refuse("The body has no line. End the line with a newline, and keep the body open.");
      }, reject)
      .finally(() => clearTimeout(timer));
  });
}
