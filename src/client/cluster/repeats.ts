/** Which calls of a program may be sent again after a lost response. */

import { randomUUID } from "node:crypto";
import type { Call } from "./cluster-client.ts";

const renewals = /^\/v1\/(?:renewals|(?:namespaces\/[^/]+\/)?services\/[^/]+\/instances\/[^/]+\/renew)\/?$/;
/** Keys and configurations are missing, because their refusals are not kept: the first attempt could still succeed. */
const keepingResults = /^\/v1\/(?:namespaces|services|batch|holds|tokens|logins|anonymous|quotas)(?:\/|$)/;

/** The call in a form that takes effect once, however often it is sent. Null if there is none. */
export function repeatable(call: Call): Call | null {
  const { method, headers = {}, body } = call;
  if (method === "GET") return call;
  const [path = ""] = call.path.split("?");
  const fields: { readonly status?: unknown; readonly sha256?: unknown } = body ?? {};
  // A repeated status could replace a newer one.
  if (renewals.test(path)) return body instanceof Uint8Array || fields.status !== undefined ? null : call;
  const makesSecret = method === "POST" && path.startsWith("/v1/tokens") && fields.sha256 === undefined;
  if (makesSecret || !keepingResults.test(path)) return null;
  const inHeader = Object.entries(headers).find(([name]) => name.toLowerCase() === "idempotency-key")?.[1];
  return { ...call, idempotencyKey: call.idempotencyKey ?? inHeader ?? randomUUID() };
}
