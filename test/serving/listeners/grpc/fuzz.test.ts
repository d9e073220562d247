// Seeded fuzzing of protobuf and of gRPC's framing. Bad input may be refused, and must never do more.

import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { txnRequest, watchRequest, type TxnRequest } from "../../../../src/protocols/etcd/messages.ts";
import { checkTransaction, partsOf } from "../../../../src/protocols/etcd/transaction.ts";
import { GrpcError } from "../../../../src/serving/listeners/grpc/errors.ts";
import { MessageReader, onlyMessage } from "../../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../support/clients/grpc-frame.ts";
import type { Message } from "../../../../src/serving/listeners/grpc/protobuf.ts";
import { txn } from "../../../support/clients/etcd-requests.ts";
import { LocalMember } from "../../../support/clusters/local-member.ts";
import { checkProperty, damaged } from "../../../support/property.ts";

const file = "grpc/fuzz";

function unlessRefused<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** The same value after it was sent in bytes, and after it was sent in JSON. */
function sentAgain<Value>(type: Message<Value>, value: Value): readonly string[] {
  const json: unknown = JSON.parse(asJson(type, value));
  return [type.decode(type.encode(value as never)), type.fromJson(json)].map((one) => asJson(type, one));
}

function asJson<Value>(type: Message<Value>, value: Value): string {
  return JSON.stringify(type.toJson(value as never));
}

/** Through the codec of the log, as between members. */
function commit(member: LocalMember, request: TxnRequest): void {
  try {
    checkTransaction(request);
  } catch (error) {
    if (error instanceof GrpcError) return;
    throw error;
  }
  member.commit({ kind: "transaction", ...partsOf(member.registry, request) });
}

const encodedTxn = txn.map((request) => txnRequest.encode(request));

test("a damaged transaction is refused, or it can be encoded again and committed", async () => {
  const member = new LocalMember();
  await checkProperty(file, 1_000, damaged(encodedTxn), (bytes) => {
    const request = unlessRefused(() => txnRequest.decode(bytes));
    if (request === null) return;
    for (const again of sentAgain(txnRequest, request)) expect(again).toBe(asJson(txnRequest, request));
    commit(member, request);
  });
});

const extreme = fc.oneof(
  fc.constantFrom(
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551615",
    "1e3",
    1e30,
    0.5,
    -1,
  ),
  fc.jsonValue({ maxDepth: 2 }),
);

/** Replaces the value at this position, counted in the order of the text. */
function replaced(json: unknown, position: number, value: unknown): unknown {
  let count = 0;
  return JSON.parse(JSON.stringify(json, (_, present: unknown) => (count++ === position ? value : present)));
}

test("a transaction in JSON with any value in any field is refused, or it can be committed", async () => {
  const member = new LocalMember();
  await checkProperty(file, 1_000, fc.tuple(txn, fc.nat(30), extreme), ([valid, position, value]) => {
    const request = unlessRefused(() =>
      txnRequest.fromJson(replaced(txnRequest.toJson(valid), position, value)),
    );
    if (request === null) return;
    for (const again of sentAgain(txnRequest, request)) expect(again).toBe(asJson(txnRequest, request));
    commit(member, request);
  });
});

test("a comparison with the largest 64-bit integer holds", () => {
  const member = new LocalMember();
  const compare = { key: "aw==", target: "MOD", result: "LESS", mod_revision: "9223372036854775807" };
  const request = txnRequest.fromJson({ compare: [compare] });
  const result = member.commit({ kind: "transaction", ...partsOf(member.registry, request) });
  expect(result).toMatchObject({ succeeded: true });
});

test("random bytes are refused, or they are a request that can be encoded again", async () => {
  const valid = watchRequest.encode({ create: { key: Buffer.from("k"), filters: [0, 1], watchId: 7 } });
  await checkProperty(file, 3_000, fc.oneof(fc.uint8Array(), damaged(fc.constant(valid))), (bytes) => {
    const request = unlessRefused(() => watchRequest.decode(bytes));
    if (request === null) return;
    for (const again of sentAgain(watchRequest, request)) expect(again).toBe(asJson(watchRequest, request));
  });
});

async function readInPieces(bytes: Buffer, size: number): Promise<readonly string[]> {
  const stream = new PassThrough();
  const reader = new MessageReader(stream, 100, (message) => message.toString("hex"));
  for (let start = 0; start < bytes.length; start += size) stream.write(bytes.subarray(start, start + size));
  stream.end();
  const read: string[] = [];
  try {
    for await (const message of reader) read.push(message);
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    read.push(error.message);
  }
  return read;
}

test("damaged frames give the same messages and the same error, however they arrive", async () => {
  const frames = fc.array(fc.uint8Array()).map((messages) => Buffer.concat(messages.map(withPrefix)));
  await checkProperty(file, 500, fc.tuple(damaged(frames), fc.nat(20)), async ([bytes, size]) => {
    expect(await readInPieces(bytes, size + 1)).toEqual(await readInPieces(bytes, Infinity));
  });
});

test("a unary call takes damaged frames only if a stream would find exactly one message in them", async () => {
  const frames = fc
    .array(fc.uint8Array(), { maxLength: 2 })
    .map((messages) => Buffer.concat(messages.map(withPrefix)));
  const sent = fc.tuple(fc.oneof(frames, damaged(frames)), fc.integer({ min: 1, max: 20 }));
  await checkProperty(file, 500, sent, async ([bytes, size]) => {
    const stream = new PassThrough();
    const reading = onlyMessage(stream, 100, () => {});
    for (let start = 0; start < bytes.length; start += size)
      stream.write(bytes.subarray(start, start + size));
    stream.end();
    const read = await reading.catch((error: unknown) => (error instanceof GrpcError ? "refused" : error));
    const [first, ...others] = await readInPieces(bytes, Infinity);
    const isOne = first?.startsWith("grpc:") === false && others.length === 0;
    expect(read).toEqual(isOne ? Buffer.from(first, "hex") : "refused");
  });
});

test.for(["", " ", "0x10", "abc", 1.5])("%j is not read as a revision", (revision) => {
  const compare = { key: "aw==", target: "MOD", mod_revision: revision };
  expect(() => txnRequest.fromJson({ compare: [compare] })).toThrow("not a 64-bit integer");
});
