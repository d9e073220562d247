/**
 * The bodies that endpoints take, and how they are read: with bounds on size, time, encoding, nesting and
 * keys, before the endpoint's schema checks the fields.
 */

import type { IncomingMessage } from "node:http";
import type { z } from "zod";
import { RollcallError } from "../../../base/lib/errors.ts";
import { memoize } from "../../../base/text/memoize.ts";
import { readBody } from "../../../base/net/read-body.ts";
import { clientGone } from "../../request.ts";
import type { Exchange } from "./exchange.ts";
import type { BodyMemory } from "../../overload/body-memory.ts";
import { invalidArgument, preview } from "../../input/invalid.ts";
import { jsonDepthMax, parseJson, parseWith } from "../../input/json.ts";
import { strict } from "../../input/schema-parts.ts";

export const bodySizes = {
  /** For one instance. */
  bytesMax: 256 * 1024,
  /** For `/v1/batch`, `/v1/renewals` and a line of `/v1/presence`. */
  bulkBytesMax: 4 * 1024 * 1024,
  depthMax: jsonDepthMax,
} as const;

export interface BodyLimits {
  readonly timeoutMs: number;
  readonly memory: BodyMemory;
}

export interface BodyRule<Body> {
  readonly schema: z.ZodType;
  readonly mediaTypes: readonly string[];
  readonly isRequired: boolean;
  /**
   * Throws a RollcallError when the body breaks a rule, does not arrive in time, or finds no memory, and
   * when the client disconnects.
   */
  readonly read: (exchange: Exchange, limits: BodyLimits) => Promise<Body>;
}

interface JsonOptions {
  readonly bytesMax?: number;
  /** Empty: any. */
  readonly mediaTypes?: readonly string[];
  readonly parse?: (text: string) => unknown;
}

/** A JSON body that must be there. */
export function body<Schema extends z.ZodType>(
  schema: Schema,
  options?: JsonOptions,
): BodyRule<z.output<Schema>> {
  return jsonBody(schema, true, options);
}

/** A JSON body that may be left out, which means `{}`. */
export function optionalBody<Schema extends z.ZodType>(
  schema: Schema,
  options?: JsonOptions,
): BodyRule<z.output<Schema>> {
  return jsonBody(schema, false, options);
}

function jsonBody<Schema extends z.ZodType>(
  schema: Schema,
  isRequired: boolean,
  { bytesMax = bodySizes.bytesMax, mediaTypes = ["application/json"], parse = parseJson }: JsonOptions = {},
): BodyRule<z.output<Schema>> {
  const read = async (exchange: Exchange, { timeoutMs, memory }: BodyLimits): Promise<z.output<Schema>> => {
    const { request } = exchange;
    const limits = { bytesMax, timeoutMs, memory };
    let text = "";
    if (hasBody(request, limits)) {
      const isUnlabelled = unlabelled.includes(
        readContentType(request.headers["content-type"] ?? "").mediaType,
      );
      checkMediaType(request, isUnlabelled ? [] : mediaTypes);
      text = decodeUtf8(await receive(exchange, limits));
      if (isUnlabelled && /^\s*[^\s[{]/.test(text)) checkMediaType(request, mediaTypes);
    }
    const given = text === "" ? undefined : parse(text);
    if (isRequired && given === undefined)
      throw invalidArgument([{ pointer: "", detail: "is missing; it must be JSON" }]);
    return parseWith(schema, isRequired ? given : (given ?? {}));
  };
  return { schema, mediaTypes, isRequired, read };
}

/**
 * For a write without a body. One that says something is refused: a DELETE that ignored an incarnation would
 * remove the wrong instance.
 */
export const noBody = optionalBody(strict({}));

/**
 * A body that stays open. The endpoint reads it by itself; each line, or only the first one, is as `schema`
 * says.
 */
export function streamedBody(schema: z.ZodType, mediaTypes: readonly string[]): BodyRule<null> {
  return { schema, mediaTypes, isRequired: true, read: () => Promise.resolve(null) };
}

type BytesOptions = BodyLimits & { readonly bytesMax: number };

/**
 * What HTTP libraries and `curl -d` call a body when nobody has set a Content-Type. It is accepted if it begins like
 * JSON.
 */
const unlabelled = ["", "application/x-www-form-urlencoded", "text/plain", "application/octet-stream"];

/** Resolves with a body of any media type, and with "" when there is none. */
export async function readText(exchange: Exchange, options: BytesOptions): Promise<string> {
  return decodeUtf8(await readBytes(exchange, options));
}

/** Resolves with the body as it is, and empty when there is none. Throws what `BodyRule.read` throws. */
export async function readBytes(exchange: Exchange, options: BytesOptions): Promise<Buffer> {
  return hasBody(exchange.request, options) ? receive(exchange, options) : Buffer.alloc(0);
}

/** Throws `too_large` if the request announces more than is allowed. */
function hasBody(request: IncomingMessage, { bytesMax }: BytesOptions): boolean {
  const declared = request.headers["content-length"];
  if (declared === undefined) return request.headers["transfer-encoding"] !== undefined;
  if (Number(declared) > bytesMax) throw tooLarge(request, bytesMax);
  return Number(declared) > 0;
}

/** Clients send only a few different ones. */
const readContentType = memoize((header) => {
  const [mediaType = "", ...parameters] = header.split(";").map((part) => part.trim().toLowerCase());
  const charsets = parameters.filter((parameter) => parameter.startsWith("charset="));
  return { mediaType, isUtf8: charsets.every((charset) => /^charset="?utf-?8"?$/.test(charset)) };
});

function checkMediaType(request: IncomingMessage, accepted: readonly string[]): void {
  const encoding = request.headers["content-encoding"];
  if (encoding !== undefined && encoding.toLowerCase() !== "identity")
    throw new RollcallError(
      "unsupported_media_type",
      `Compressed bodies are not accepted: send it without Content-Encoding. It was ${preview(encoding)}.`,
    );
  const given = request.headers["content-type"];
  const { mediaType, isUtf8 } = readContentType(given ?? "");
  if ((accepted.length === 0 || accepted.includes(mediaType)) && isUtf8) return;
  throw new RollcallError(
    "unsupported_media_type",
    `The body must be ${accepted.join(" or ")} in UTF-8. Content-Type was ${given === undefined ? "missing" : preview(given)}.`,
  );
}

function tooLarge(request: IncomingMessage, bytesMax: number): RollcallError {
  const declared = request.headers["content-length"];
  const size = declared === undefined ? "" : `, and this one has ${declared}`;
  return new RollcallError(
    "too_large",
    `A body may be up to ${bytesMax} bytes long here${size}. Split the request.`,
  );
}

/** The work for a body of this size takes about a millisecond. */
export const largeBodyBytes = 16 * 1024;

/**
 * A large body is complete long after its request has had its turn, so it takes another one, whatever its priority.
 * Without that, 64 batches of 1,000 instances hold the event loop for 0.8 s.
 */
async function inAnotherTurn({ server, response }: Exchange, bytes: Buffer): Promise<Buffer> {
  await server.core.overload.turns.resume("registration");
  if (response.destroyed) throw clientGone();
  return bytes;
}

function receive(exchange: Exchange, { bytesMax, timeoutMs, memory }: BytesOptions): Promise<Buffer> {
  const { request, response } = exchange;
  return new Promise((resolve, reject) => {
    const tracked = memory.track(response, () => {
      reject(tooManyBodies(memory));
      stop("broken");
    });
    const done: Parameters<typeof readBody>[2] = (failure, bytes) => {
      switch (failure) {
        case null:
          tracked.complete();
          return resolve(bytes.length < largeBodyBytes ? bytes : inAnotherTurn(exchange, bytes));
        case "tooLarge":
          return reject(tooLarge(request, bytesMax));
        case "timeout":
          return reject(
            new RollcallError("invalid_argument", `The body did not arrive within ${timeoutMs} ms.`),
          );
        case "broken":
          return reject(clientGone());
      }
    };
    const stop = readBody(request, { bytesMax, timeoutMs }, done, (size) => tracked.add(size));
  });
}

export function tooManyBodies({ bytesMax }: BodyMemory): RollcallError {
  return new RollcallError(
    "overloaded",
    `This member already holds ${bytesMax} bytes of request bodies. Send smaller ones, ask another member, or try again later.`,
    { retryAfterMs: 1_000 },
  );
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

function decodeUtf8(bytes: Buffer): string {
  try {
    return utf8.decode(bytes);
  } catch {
    throw invalidArgument([{ pointer: "", detail: "is not valid UTF-8" }]);
  }
}
