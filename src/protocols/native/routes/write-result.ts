/** The response to a request for one write. */

import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { revisionTag } from "../../../serving/listeners/http/preconditions.ts";
import type { RegistrySuccess } from "../../../state/registry/commands.ts";
import { successJson, type RenderContext } from "../schema/render.ts";

/** An instance comes with its revision as `ETag`, which `If-Match` takes. */
export function answerWith(call: RenderContext, result: RegistrySuccess): HttpResponse {
  const { status, body } = successJson(result, call);
  return json(status, body, "instance" in result ? { ETag: revisionTag(result.instance.revision) } : {});
}
