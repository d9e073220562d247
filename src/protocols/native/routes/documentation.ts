/** This API's own documentation, for programs and for people. */

import { errorCodes } from "../../../base/lib/errors.ts";
import { json, text } from "../../../serving/listeners/http/response.ts";
import { docsPage, pageHeaders, pageStyle } from "../docs/docs-page.ts";
import { server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { linkedFrom } from "../page-links.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import { oneOf } from "../../../serving/input/schema-parts.ts";

export const openapi: Endpoint = server({
  id: "openapi",
  policy: policies.documentation,
  path: "/openapi.json",
  summary: "This API, as OpenAPI 3.1.",
  responses: [{ status: 200, description: "The document.", schema: null, mediaTypes: ["application/json"] }],
  handle: async (state) => json(200, await state.openapi()),
});

/** Made for the first request. It never changes. */
let page: string | null = null;

export const documentation: Endpoint = server({
  id: "documentation",
  policy: policies.documentation,
  path: "/docs",
  summary: "This API, as a page to read.",
  responses: [{ status: 200, description: "The page.", schema: null, mediaTypes: ["text/html"] }],
  handle: async (state, _params, { request }) => ({
    ...text(200, linkedFrom(request, (page ??= docsPage(await state.openapi()))), "text/html; charset=utf-8"),
    headers: pageHeaders,
  }),
});

export const documentationStyle: Endpoint = server({
  id: "documentationStyle",
  policy: policies.documentation,
  path: "/docs/style.css",
  summary: "The style sheet of that page.",
  responses: [{ status: 200, description: "The style sheet.", schema: null, mediaTypes: ["text/css"] }],
  handle: () => text(200, pageStyle, "text/css; charset=utf-8"),
});

export const errorPage: Endpoint = server({
  id: "explainError",
  policy: policies.documentation,
  path: "/errors/{code}",
  summary: "What an error code means, and what to do. The `type` of every error leads here.",
  params: { code: oneOf(errorCodes) },
  responses: [{ status: 200, description: "The meaning.", schema: schemas.errorPage }],
  handle: (_state, { code }) => json(200, { code, ...problemKinds[code] }),
});
