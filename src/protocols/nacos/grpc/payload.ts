/** The one message of Nacos' gRPC: the name of a type, and its fields in JSON. */

import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { z } from "zod";
import { parseForeignJson } from "../../../serving/input/json.ts";
import type { Encoded } from "../../../serving/listeners/grpc/framing.ts";
import type { Stream } from "../../../serving/listeners/grpc/method.ts";
import {
  bytes,
  embedded,
  message,
  repeated,
  text,
  type Decoded,
} from "../../../serving/listeners/grpc/protobuf.ts";
import { jsonText } from "../../../base/lib/long-text.ts";
import type { Body } from "../../../serving/listeners/http/response.ts";
import { bodyOf } from "../../../serving/listeners/http/long-response.ts";
import type { Caller } from "../../../serving/contract.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";

const header = message({ key: [1, text], value: [2, text] });
const metadata = message({ type: [3, text], headers: [7, repeated(embedded(() => header))] });
const fieldNumbers = { body: 3, value: 2 } as const;
const body = message({ value: [fieldNumbers.value, bytes] });

export const payload = message({
  metadata: [2, embedded(() => metadata)],
  body: [fieldNumbers.body, embedded(() => body)],
});

export type Payload = Decoded<typeof payload>;
export type PayloadStream = Stream<Payload, Payload>;

export function typeOf({ metadata: described }: Payload): string {
  return described?.type ?? "";
}

/** Throws `invalid_argument` if it is not JSON. */
export function fieldsOf({ body: given }: Payload): unknown {
  return parseForeignJson(Buffer.from(given?.value ?? []).toString(), {
    keepsText: (_number, _key, parentKey) => parentKey === "metadata",
  });
}

/** Null if the client has not logged in. As over HTTP, it may send its password instead of an access token. */
export function tokenOf({ metadata: described }: Payload): string | null {
  const valueOf = (name: string) => described?.headers.find(({ key }) => key.toLowerCase() === name)?.value;
  return valueOf("accesstoken") || valueOf("password") || null;
}

/** An encoded response, with its outcome as an HTTP status for the metrics. */
export interface NacosResponse {
  readonly message: Encoded;
  readonly status: number;
}

/** Returns the JSON of the fields, in parts. */
export type EncodeFields = (fields: object) => readonly Uint8Array[];

const asJson: EncodeFields = (fields) => [Buffer.from(JSON.stringify(fields))];

export function messageOf(type: string, fields: object, encode = asJson): Encoded {
  return encodePayload(type, encode(fields));
}

/** `payload.encode` would copy the JSON for each level. */
function encodePayload(type: string, json: readonly Uint8Array[]): Encoded {
  const length = json.reduce((sum, part) => sum + part.length, 0);
  const value = headOf(fieldNumbers.value, length);
  const head = headOf(fieldNumbers.body, value.length + length);
  return [payload.encode({ metadata: { type } }), head, value, ...json];
}

function headOf(field: number, length: number): Uint8Array {
  return new BinaryWriter().tag(field, WireType.LengthDelimited).uint32(length).finish();
}

const succeeded = { resultCode: 200, errorCode: 0, success: true };

/** Java's clients look at `resultCode`, and those in Go at `success`. */
export function successOf(type: string, fields: object = {}, encode = asJson): NacosResponse {
  return { message: messageOf(type, { ...succeeded, ...fields }, encode), status: 200 };
}

/** `successOf` for fields with long lists. `jsonText` says how to write them. */
export async function longSuccessOf(caller: Caller, type: string, fields: object): Promise<NacosResponse> {
  const { body: json } = await inTurns(bodyOf(jsonText({ ...succeeded, ...fields }), false), caller);
  return { message: encodePayload(type, partsOf(json)), status: 200 };
}

export function partsOf(json: Body): readonly Uint8Array[] {
  return typeof json === "string" ? [Buffer.from(json)] : [json].flat();
}

/** A failure in a response of the expected type. */
export function failureOf(
  type: string,
  status: number,
  errorCode: number,
  reason: string,
  fields = {},
): NacosResponse {
  return {
    message: messageOf(type, { resultCode: 500, errorCode, success: false, message: reason, ...fields }),
    status,
  };
}

/** Clients treat it as an exception, in response to any request. */
export function errorResponse(status: number, errorCode: number, reason: string): NacosResponse {
  return failureOf("ErrorResponse", status, errorCode, reason);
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
