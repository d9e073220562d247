/** This API's own documentation, for programs and for people. */

import { Router, type Request } from "express";
import type { ErrorCode } from "../../../base/lib/errors.ts";
import type { AdmittedResponse } from "../../../serving/listeners/http/express.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import { docsPage, pageHeaders, pageStyle } from "../docs/docs-page.ts";
import { linkedFrom } from "./page-links.ts";

export const docsRouter = Router();

/** Made for the first request. It never changes. */
let page: string | null = null;

docsRouter.get("/docs", async (request, response: AdmittedResponse) => {
  page ??= docsPage(await response.locals.exchange.server.openapi());
  response.set(pageHeaders).send(linkedFrom(request, page));
});

docsRouter.get("/docs/style.css", (_request, response) => {
  response.type("css").send(pageStyle);
});

docsRouter.get("/openapi.json", async (_request, response: AdmittedResponse) => {
  response.json(await response.locals.exchange.server.openapi());
});

docsRouter.get("/errors/:code", ({ params: { code } }: Request<{ code: ErrorCode }>, response) => {
  response.json({ code, ...problemKinds[code] });
});
