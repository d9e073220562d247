/** Several requests in one: either writes, all of which take effect or none, or reads, each with its own result. */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Entry } from "./access-lists.ts";
import type { Client } from "./client.ts";
import { toZooKeeperError, zooKeeperErrors } from "./errors.ts";
import { JuteReader, JuteWriter } from "../../base/lib/jute.ts";
import { operations } from "./operations.ts";
import { serveRead, type Reader } from "./reads.ts";
import type { Pipeline } from "./pipeline.ts";
import type { DoneWrite } from "./write-command.ts";
import { readWrite, WriteFailed, type Write } from "./writes.ts";

export async function writeTogether(
  pipeline: Pipeline,
  by: Client,
  request: Buffer,
  response: JuteWriter,
): Promise<void> {
  let count = 0;
  const read = (): readonly Write[] => {
    const writes = readWrites(new JuteReader(request), by);
    count = writes.length;
    const failed = writes.find((write) => write instanceof WriteFailed);
    if (failed !== undefined) throw failed;
    return writes as readonly Write[];
  };
  let done: readonly DoneWrite[];
  try {
    done = await pipeline.add({ by, bytes: request.length, read });
  } catch (error) {
    if (!(error instanceof WriteFailed)) throw error;
    return writeFailures(response, count, error);
  }
  for (const { write, results } of done) {
    const { createContainer, create2 } = operations;
    writeHeader(response, write.operation === createContainer ? create2 : write.operation, 0);
    write.writeResponse(response, results, by.registry);
  }
  writeEnd(response);
}

function readWrites(request: JuteReader, by: Client): readonly (Write | WriteFailed)[] {
  const writer = { ...by, newLists: new Map<string, readonly Entry[]>() };
  return Array.from(operationsIn(request), (operation, position) => {
    try {
      return readWrite(operation, request, writer);
    } catch (thrown) {
      const error = toZooKeeperError(thrown);
      if (error === null || error.code === zooKeeperErrors.unimplemented) throw thrown;
      return new WriteFailed(error.name, position);
    }
  });
}

/** Throws `too_large` beyond the budget: the request then fails as a whole. */
export function readTogether(reader: Reader, request: JuteReader, response: JuteWriter): void {
  for (const operation of operationsIn(request)) {
    const result = new JuteWriter();
    try {
      serveRead(reader, operation, request, result);
      reader.budget.returned(result.bytes().length);
      writeHeader(response, operation, 0).append(result);
    } catch (thrown) {
      const error = toZooKeeperError(thrown);
      if (error === null || (thrown instanceof RollcallError && thrown.code === "too_large")) throw thrown;
      writeError(response, error.code);
    }
  }
  writeEnd(response);
}

/** The request of each follows when it is given. */
function* operationsIn(request: JuteReader): Generator<number, void> {
  for (;;) {
    const [operation, isEnd] = [request.int(), request.boolean()];
    request.int();
    if (isEnd) return;
    yield operation;
  }
}

/** Each write has its own error: none before the one that failed, and another one after it. */
function writeFailures(response: JuteWriter, count: number, { position, code }: WriteFailed): void {
  for (let i = 0; i < count; i += 1)
    writeError(response, i < position ? 0 : i === position ? code : zooKeeperErrors.runtimeInconsistency);
  writeEnd(response);
}

function writeHeader(response: JuteWriter, operation: number, error: number): JuteWriter {
  return response.int(operation).boolean(false).int(error);
}

function writeError(response: JuteWriter, error: number): void {
  writeHeader(response, -1, error).int(error);
}

function writeEnd(response: JuteWriter): void {
  response.int(-1).boolean(true).int(-1);
}
