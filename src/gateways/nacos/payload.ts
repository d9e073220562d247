/** The one message of Nacos' gRPC: the name of a type, and its fields in JSON. */

import { z } from "zod";
import { parseJson } from "../../serving/input/json.ts";
import type { Stream } from "../grpc/method.ts";
import { bytes, embedded, message, repeated, text, type Decoded, type Sendable } from "../grpc/protobuf.ts";

const header = message({ key: [1, text], value: [2, text] });
const metadata = message({ type: [3, text], headers: [7, repeated(embedded(() => header))] });
const body = message({ value: [2, bytes] });

export const payload = message({
  metadata: [2, embedded(() => metadata)],
  body: [3, embedded(() => body)],
});

export type Payload = Decoded<typeof payload>;
export type PayloadStream = Stream<Payload, Payload>;

export function typeOf({ metadata: described }: Payload): string {
  return described?.type ?? "";
}

/** Throws `invalid_argument` if it is not JSON. */
export function fieldsOf({ body: given }: Payload): unknown {
  return parseJson(Buffer.from(given?.value ?? []).toString());
}

/** Undefined if the client has not logged in. */
export function tokenOf({ metadata: described }: Payload): string | undefined {
  const token = described?.headers.find(({ key }) => key === "accessToken")?.value;
  return token === "" ? undefined : token;
}

export function payloadOf(type: string, fields: object): Sendable<Payload> {
  return { metadata: { type }, body: { value: Buffer.from(JSON.stringify(fields)) } };
}

/** Java's clients look at `resultCode`, and those in Go at `success`. */
export function answerOf(type: string, fields: object = {}): Sendable<Payload> {
  return payloadOf(type, { resultCode: 200, errorCode: 0, success: true, ...fields });
}

/** Clients treat it as an exception, in answer to any request. */
export function errorOf(errorCode: number, reason: string): Sendable<Payload> {
  return payloadOf("ErrorResponse", { resultCode: 500, errorCode, success: false, message: reason });
}

let lastRequestId = 0;

/** For a request of the server. Clients acknowledge it with this id. */
export function nextRequestId(): string {
  lastRequestId += 1;
  return String(lastRequestId);
}

/** A field of the JSON. Empty if it is missing. */
export const optionalText = z
  .string()
  .nullish()
  .transform((value) => value ?? "");
/** False if it is missing. */
export const optionalFlag = z
  .boolean()
  .nullish()
  .transform((value) => value === true);
