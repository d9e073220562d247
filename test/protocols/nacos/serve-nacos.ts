/** A member with ports for Nacos' clients, and the requests that they send. */

import { createHash } from "node:crypto";
import type { AccessRight, AccessToken } from "../../../src/base/lib/access-token.ts";
import { nacosRoutes } from "../../../src/protocols/nacos/http/routes.ts";
import { nacosServer } from "../../../src/protocols/nacos/grpc/server.ts";
import { serve, type ServeOptions } from "../native/harness.ts";
import { NacosClient, type Fields } from "../../support/clients/nacos-client.ts";

/** Its name is also its secret. */
export function token(
  name: string,
  rights: readonly AccessRight[],
  servicePrefix: string | null = null,
): AccessToken {
  return { name, sha256: createHash("sha256").update(name).digest(), rights, namespace: null, servicePrefix };
}

export const listen = { host: "127.0.0.1", port: 0 };

/** `connect`: a client that has announced itself, by default as Go's does. */
export async function serveNacos(options: ServeOptions = {}) {
  const served = await serve(options);
  const port = await served.server.openProtocol(listen, nacosServer, "nacos");
  return { ...served, connect: (setup?: object) => announced(port, setup) };
}

/** With the HTTP port too. `ask` takes paths below `/nacos/v1/`, and those that begin with a version. */
export async function serveHttp(options: ServeOptions = {}) {
  const { ask: askNative, ...served } = await serveNacos(options);
  const port = await served.server.open(listen, nacosRoutes, "nacos");
  const ask = async (method: string, target: string, given?: Body, headers = {}) => {
    const isRaw = given instanceof Uint8Array || given instanceof FormData;
    const body = given === undefined ? null : isRaw ? given : new URLSearchParams(given);
    const path = /^(v\d|actuator)\//.test(target) ? target : `v1/${target}`;
    const response = await fetch(`http://127.0.0.1:${port}/nacos/${path}`, { method, headers, body });
    const bytes = Buffer.from(await response.arrayBuffer());
    const text = bytes.toString();
    const isJson = response.headers.get("content-type") === "application/json";
    const json = (isJson ? JSON.parse(text) : undefined) as Fields;
    return { status: response.status, headers: response.headers, bytes, text, json };
  };
  return { ...served, httpPort: port, askNative, ask };
}

type Body = Record<string, string> | Uint8Array | FormData;

const setupOfGo = {
  requestId: "",
  module: "internal",
  clientVersion: "Nacos-Go-Client:v2.2.7",
  tenant: "",
  labels: { module: "naming", source: "sdk" },
  clientAbilities: {},
};

function announced(port: number, setup: object = setupOfGo): NacosClient {
  const client = new NacosClient(port);
  client.say("ConnectionSetupRequest", setup);
  return client;
}
