/**
 * Shows the progress of a long command in one line. Only on a terminal, because a log would get many lines.
 */

export class Progress {
  readonly #what: string;
  #reportedAt = performance.now();

  constructor(what: string) {
    this.#what = what;
  }

  /** `done`: for example "12 MB". */
  report(done: string): void {
    if (!process.stderr.isTTY || performance.now() - this.#reportedAt < intervalMs) return;
    this.#reportedAt = performance.now();
    process.stderr.write(`\r${this.#what}: ${done}\x1b[K`);
  }

  end(): void {
    if (process.stderr.isTTY) process.stderr.write("\r\x1b[K");
  }
}

/** The line changes this often. A command that is faster shows none. */
const intervalMs = 250;

/** Passes the parts on, and shows how many bytes have arrived. */
export async function* withProgress(
  parts: AsyncIterable<Uint8Array>,
  what: string,
): AsyncGenerator<Uint8Array> {
  const progress = new Progress(what);
  let bytes = 0;
  try {
    for await (const part of parts) {
      bytes += part.byteLength;
      progress.report(megabytes(bytes));
      yield part;
    }
  } finally {
    progress.end();
  }
}

/** Shows the number of bytes that `read` reports. */
export async function whileReading<Result>(
  what: string,
  read: (onProgress: (bytes: number) => void) => Promise<Result>,
): Promise<Result> {
  const progress = new Progress(what);
  try {
    return await read((bytes) => progress.report(megabytes(bytes)));
  } finally {
    progress.end();
  }
}

export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
