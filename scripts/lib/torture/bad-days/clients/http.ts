/** The HTTP client of one program. Unlike `fetch`, it shares its keep-alive connection with no other program. */

import http, { type IncomingHttpHeaders, type IncomingMessage } from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";

interface Response {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export type Call = (method: string, path: string, body?: object) => Promise<Response>;

/** As in Spring Cloud Consul. The kernel would try an address that is gone for two minutes. */
const connectMsMax = 10_000;

function limitConnecting(socket: Socket): void {
  if (!socket.connecting) return;
  setTimeout(() => socket.connecting && socket.destroy(new Error("connect timeout")), connectMsMax);
}

export function httpCaller(url: string, token: string, timeoutMs: number, { keepAlive = true } = {}): Call {
  const { Agent, request } = url.startsWith("https:") ? https : http;
  const agent = new Agent({ keepAlive });
  const headers = {
    authorization: `Bearer ${token}`,
    accept: "application/json",
    "content-type": "application/json",
  };
  return async (method, path, body) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url + path, { method, headers, agent, signal }, resolve)
        .on("socket", limitConnecting)
        .on("error", reject)
        .end(JSON.stringify(body));
    });
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
}
