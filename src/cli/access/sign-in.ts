/** Signs a person in with a browser, which the issuer then sends to a port of this machine (RFC 8252). */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Json } from "../../api/types.ts";
import type { Api } from "../requests/api.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";

export interface SignInOptions {
  readonly issuer?: string;
  /** The stored token to log in as. */
  readonly as?: string;
  readonly browser: boolean;
  /** 0: any free one. */
  readonly port: number;
}

const waitMinutes = 10;

export async function signIn(api: Api, options: SignInOptions): Promise<Json<"newLogin">> {
  const issuer = options.issuer ?? (await onlyIssuer(api));
  const server = await listen(options.port);
  try {
    const redirectUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}/callback`;
    // Repeats at a slow issuer would use up the timeout, and hide the member's reason.
    const { url, pending } = await api.writeOnce<Json<"signIn">>("POST", "/v1/sign-in", {
      issuer,
      redirectUrl,
    });
    const returned = returnOfBrowser(server, pending.state);
    note(`Sign in at this address, with a browser on this machine:\n${url}`);
    if (options.browser) openBrowser(url);
    const body = { signIn: { ...pending, response: await returned }, token: options.as };
    // A code works only once.
    return await api.writeOnce<Json<"newLogin">>("POST", "/v1/login", body);
  } finally {
    server.close().closeAllConnections();
  }
}

async function onlyIssuer(api: Api): Promise<string> {
  const { issuers } = await api.get<Json<"signInIssuers">>("/v1/sign-in");
  if (issuers.length === 1) return issuers[0]!;
  throw issuers.length === 0
    ? new CommandFailure(
        exitCodes.notFound,
        "This cluster has no issuer for signing in with a browser. Use --jwt-file, or a token.",
      )
    : new CommandFailure(exitCodes.usage, `Choose an issuer with --issuer: ${issuers.join(", ")}.`);
}

async function listen(port: number): Promise<Server> {
  const server = createServer();
  await once(server.listen(port, "127.0.0.1"), "listening").catch((error: Error) => {
    throw new CommandFailure(
      exitCodes.failed,
      `The browser cannot return to port ${port}: ${error.message}.`,
    );
  });
  return server;
}

/** Resolves with the query. Any page or program on this machine can send a request, so only the right state counts. */
function returnOfBrowser(server: Server, state: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const late = new CommandFailure(exitCodes.failed, `Nobody has signed in within ${waitMinutes} minutes.`);
    const timer = setTimeout(() => reject(late), waitMinutes * 60_000);
    server.once("close", () => clearTimeout(timer));
    server.on("request", ({ url = "" }, response) => {
      const arrived = URL.parse(url, "http://127.0.0.1");
      const isAwaited = arrived?.pathname === "/callback" && arrived.searchParams.get("state") === state;
      response.writeHead(isAwaited ? 200 : 404, { "Content-Type": "text/plain; charset=utf-8" });
      response.end(
        isAwaited
          ? "The terminal shows the result. You can close this page."
          : "This is not the sign-in that the terminal waits for.",
      );
      if (isAwaited) response.once("close", () => resolve(arrived.search));
    });
  });
}

/** If this fails, the person opens the address by hand. */
function openBrowser(url: string): void {
  if (!/^https?:\/\//.test(url)) return;
  const openers: Partial<Record<NodeJS.Platform, readonly string[]>> = {
    darwin: ["open"],
    win32: ["rundll32", "url.dll,FileProtocolHandler"],
  };
  const [program, ...args] = openers[process.platform] ?? ["xdg-open"];
  spawn(program!, [...args, url], { stdio: "ignore", detached: true })
    .on("error", () => {})
    .unref();
}
