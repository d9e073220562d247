/**
 * The Express application for what browsers load: the console with its manual, the API's documentation, and the login.
 * A request gets here only through `endpoints.ts`, after the same admission and guards as any other.
 */

import express from "express";
import { consoleRouter } from "./console.ts";
import { docsRouter } from "./docs.ts";
import { loginRouter } from "./login.ts";

export const app = express();

app.disable("x-powered-by");
// A file's name changes with its content, and nothing else may be cached.
app.disable("etag");

// Express would add a charset. Programs may compare the media type, which is the same for the whole API.
app.response.json = function (value: unknown) {
  return this.setHeader("Content-Type", "application/json").send(Buffer.from(JSON.stringify(value)));
};

app.use(consoleRouter, docsRouter, loginRouter);
