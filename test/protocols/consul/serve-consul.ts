/** A member with a port for Consul's clients, and the requests that they send. */

import { consulRoutes } from "../../../src/protocols/consul/routes.ts";
import { serve, type Served, type ServeOptions } from "../native/harness.ts";

export interface Reply {
  readonly status: number;
  readonly index: number;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  readonly json: any;
}

export interface Consul extends Omit<Served, "ask"> {
  readonly ask: (
    method: string,
    path: string,
    body?: string | object,
    headers?: Record<string, string>,
  ) => Promise<Reply>;
  /** From now on the requests come from this machine, as if the client asked a member that runs there. */
  readonly moveTo: (machine: string) => void;
  // oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
  readonly read: (path: string) => Promise<{ readonly body: any; readonly index: number }>;
  /** Gives the status. */
  readonly put: (path: string, body?: object, headers?: Record<string, string>) => Promise<number>;
}

export async function serveConsul(options: ServeOptions = {}): Promise<Consul> {
  const served = await serve(options);
  const port = await served.server.open({ host: "127.0.0.1", port: 0 }, consulRoutes("dc1"));
  // Brings the newest commands into force, as a leader does.
  served.member.commit({ kind: "expire" });
  const send = async (
    method: string,
    path: string,
    body?: string | object,
    headers: Record<string, string> = {},
  ): Promise<Reply> => {
    const init = body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${port}/v1${path}`, { method, headers, ...init });
    const text = await response.text();
    const isJson = response.headers.get("Content-Type") === "application/json";
    const index = Number(response.headers.get("X-Consul-Index"));
    return { status: response.status, index, text, json: isJson ? JSON.parse(text) : null };
  };
  return {
    ...served,
    port,
    ask: send,
    moveTo: (machine) => void (served.member.clientUrl = `http://${machine}:7401`),
    read: async (path) => {
      const { json, index } = await send("GET", path);
      return { body: json, index };
    },
    put: async (path, body, headers) => (await send("PUT", path, body, headers)).status,
  };
}
