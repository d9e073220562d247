/** Content negotiation: the headers `Accept` and `Accept-Encoding` (RFC 9110, 12.5). */

import Negotiator from "negotiator";
import { memoize } from "../../../base/text/memoize.ts";

/** The media type that the client prefers; null if it does not say, or takes none of them. */
export function preferred<Choice extends string>(
  accept: string | undefined,
  choices: readonly Choice[],
): Choice | null {
  if (accept === undefined) return null;
  const chosen = new Negotiator({ headers: { accept } }).mediaType([...choices]);
  return choices.find((choice) => choice === chosen) ?? null;
}

/** Every discovery request asks, and clients send only a few different headers. */
const allowsGzip = memoize(
  (header) => new Negotiator({ headers: { "accept-encoding": header } }).encoding(["gzip"]) === "gzip",
);

export function takesGzip({
  headers,
}: {
  readonly headers: { readonly "accept-encoding"?: string | undefined };
}): boolean {
  return allowsGzip(headers["accept-encoding"] ?? "");
}
