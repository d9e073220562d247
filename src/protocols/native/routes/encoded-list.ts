/** Responds with a list that is encoded once for each revision. */

import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { encodedOnce, type List } from "../../../serving/listeners/http/encoded-lists.ts";
import type { EndpointCall } from "../../../serving/listeners/http/endpoint.ts";
import { clientHas } from "../../../serving/listeners/http/preconditions.ts";

/** Responds with 304 if the client has the list. */
export async function respondEncoded(call: EndpointCall, list: List): Promise<HttpResponse<never>> {
  const { request } = call.exchange;
  const { body, etag, headers } = await encodedOnce(call, list);
  // Clients and caches may keep it, but must ask each time whether it has changed.
  const all = { ...headers, ETag: etag, "Cache-Control": "no-cache" };
  if (clientHas(request, etag)) return { kind: "whole", status: 304, headers: all, content: null };
  return { kind: "whole", status: 200, headers: all, content: { mediaType: "application/json", body } };
}
