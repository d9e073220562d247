import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { noOutput, signalOf } from "../../../src/serving/request.ts";
import { Conflict, Retries } from "../../../src/serving/writes/update.ts";

const waiting = { signal: signalOf(noOutput) };
const conflict = (): Promise<never> => Promise.reject(new Conflict("conflict", "changed"));

/** An attempt that meets two conflicts first, and then waits until `finish` is called. */
function slowRetry() {
  const [begun, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let attempts = 0;
  const attempt = (): Promise<void> => {
    if ((attempts += 1) <= 2) return conflict();
    begun.resolve();
    return finished.promise;
  };
  return { attempt, begun: begun.promise, finish: finished.resolve };
}

test("writers that meet each other all succeed, in the order of their arrival, with three attempts each", async () => {
  const retries = new Retries();
  const written: number[] = [];
  let attempts = 0;
  const append = (writer: number) => async (): Promise<void> => {
    const seen = written.length;
    attempts += 1;
    await Promise.resolve();
    if (written.length !== seen) return conflict();
    written.push(writer);
  };
  const writers = Array.from({ length: 200 }, (_, writer) => writer);
  await Promise.all(writers.map((writer) => retries.run(waiting, "list", append(writer), 60_000)));
  expect(written).toEqual(writers);
  expect(attempts).toBe(1 + 2 + 3 * 198);
});

test("any other refusal is final", async () => {
  const refusal = new RollcallError("precondition_failed", "the client's own condition");
  await expect(new Retries().run(waiting, "key", () => Promise.reject(refusal), 60_000)).rejects.toBe(
    refusal,
  );
});

test("a request whose time ends in the queue is refused as not applied, and other subjects do not wait", async () => {
  const retries = new Retries();
  const [first, other] = [slowRetry(), slowRetry()];
  const ahead = retries.run(waiting, "key", first.attempt, 60_000);
  await first.begun;
  await expect(retries.run(waiting, "key", conflict, 1)).rejects.toMatchObject({
    code: "overloaded",
    outcome: "not_applied",
  });
  other.finish();
  await retries.run(waiting, "other key", other.attempt, 60_000);
  first.finish();
  await ahead;
});

test("nothing is tried again for a client that has gone", async () => {
  const gone = { signal: signalOf(new PassThrough().destroy()) };
  await expect(new Retries().run(gone, "key", conflict, 60_000)).rejects.toThrow("has disconnected");
});
