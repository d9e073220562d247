/**
 * Opens a connection that keeps instances registered for as long as it lives. What happens on it is in
 * `presence/session.ts`.
 */

import type { Json } from "../../../api/types.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../../serving/listeners/http/exchange.ts";
import { streamHeaders } from "../../../serving/listeners/http/response.ts";
import { policies } from "../../../serving/policy.ts";
import { clientGone } from "../../../serving/request.ts";
import { PresenceSession } from "../presence/session.ts";
import { firstOf, linesOf } from "../presence/lines.ts";
import * as schemas from "../../../api/schemas.ts";
import { bodySizes, largeBodyBytes, streamedBody } from "../../../serving/listeners/http/body.ts";
import { parseJson, parseWith } from "../../../serving/input/json.ts";
import { preview } from "../../../serving/input/invalid.ts";
import { inNamespace, presence } from "../schema/request-schemas.ts";

const ndjson = "application/x-ndjson";

export const attachPresence: Endpoint = write({
  id: "attachPresence",
  // As high as renewals: when a member dies, all its clients come at once, and an instance whose client is
  // refused may expire.
  policy: policies.keepInstance,
  method: "POST",
  path: "/v1/presence",
  summary:
    "Keep instances registered for as long as this connection lives. NDJSON both ways: the first line names the instances, then any line " +
    "at least every 10 s. When the connection breaks, they are `suspect` at once, and expire after `lingerMs`. Behind a proxy use " +
    "`renewedBy: client`.",
  keepsResult: false,
  body: streamedBody(presence, [ndjson]),
  responses: [
    {
      status: 200,
      description: "A stream that stays open while the client lives.",
      schema: schemas.presenceLine,
      mediaTypes: [ndjson],
    },
  ],
  errors: ["unsupported_media_type", "too_large"],
  handle: async ({ caller, exchange, options, bodyLimits }) => {
    checkMediaType(exchange);
    const subscription = caller.subscribe({ kind: "presence" });
    const lines = linesOf(exchange, bodySizes.bulkBytesMax, bodyLimits.memory);
    exchange.response.once("finish", () => void dropRest(exchange, lines));
    const line = await firstOf(lines, bodyLimits.timeoutMs);
    if (line.length >= largeBodyBytes) {
      await caller.core.overload.nextPart();
      if (exchange.response.destroyed) throw clientGone();
    }
    const first = parseWith(presence, parseJson(line));
    const { lingerMs, renewedBy } = first;
    const instances = first.instances.map((key) => inNamespace(caller, key));
    const { connection, attached } = await caller.write(
      { kind: "presence", change: "attach", instances, connection: 0, lingerMs },
      // Each connection gets a number of its own. With a repeated key two would share one, and the older could break
      // the newer.
      { timeoutMs: options.timeoutMs },
    );
    const present = instances.filter((_, i) => attached[i] === true);
    const attachment = { connection, instances: present, lingerMs, renewedBy };
    const follow = (): void =>
      void new PresenceSession(subscription, exchange.response, attachment).follow(lines);
    // The client may have gone while its attachment was committed.
    if (exchange.response.destroyed) {
      follow();
      throw clientGone();
    }
    return {
      kind: "stream",
      mediaType: ndjson,
      headers: streamHeaders,
      open: (response) => {
        response.write(
          `${JSON.stringify({ type: "attached", connection, attached } satisfies Json<"presenceLine">)}\n`,
        );
        if (present.length === 0) response.end();
        else follow();
      },
    };
  },
});

/** Once a client has its response, the rest of its body is only in the way of its next request. */
async function dropRest({ request }: Exchange, lines: AsyncGenerator<string, void>): Promise<void> {
  await lines.return();
  request.resume();
}

/**
 * Clients name JSON lines in several ways, because no media type is registered for them. A missing type is
 * refused: a web page may send that to a member without asking first, and could end somebody's presence.
 */
const lineTypes: readonly string[] = [ndjson, "application/ndjson", "application/jsonl", "application/json"];

function checkMediaType({ request }: Exchange): void {
  const given = request.headers["content-type"] ?? "";
  if (lineTypes.includes(given.split(";", 1)[0]?.trim().toLowerCase() ?? "")) return;
  throw new RollcallError(
    "unsupported_media_type",
    `The body must be lines of JSON, as ${ndjson}. Content-Type was ${preview(given)}.`,
  );
}
