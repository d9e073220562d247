/** The HTTP client of one program. Unlike `fetch`, it shares its keep-alive connection with no other program. */

import { Agent, request, type IncomingHttpHeaders, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

interface Response {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

export type Call = (method: string, path: string, body?: object) => Promise<Response>;

export function httpCaller(port: number, token: string, timeoutMs: number): Call {
  const agent = new Agent({ keepAlive: true });
  const headers = {
    authorization: `Bearer ${token}`,
    accept: "application/json",
    "content-type": "application/json",
  };
  return async (method, path, body) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ host: "127.0.0.1", port, method, path, headers, agent, signal }, resolve)
        .on("error", reject)
        .end(JSON.stringify(body));
    });
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
}
