/** A member with ports for Nacos' clients, and the requests that they send. */

import { nacosRoutes } from "../../src/gateways/nacos/routes.ts";
import { nacosServer } from "../../src/gateways/nacos/server.ts";
import type { HttpServerOptions } from "../../src/ports/http-server.ts";
import { serve } from "../http/harness.ts";
import { NacosClient, type Fields } from "../support/nacos-client.ts";

export const listen = { host: "127.0.0.1", port: 0 };

/** `connect`: a client that has announced itself, by default as Go's does. */
export async function serveNacos(options: Partial<HttpServerOptions> = {}) {
  const served = await serve(options);
  const port = await served.server.openProtocol(listen, nacosServer);
  return { ...served, connect: (setup?: object) => announced(port, setup) };
}

/** With the port for clients of Nacos 1. `ask` takes paths below `/nacos/v1/`. */
export async function serveHttp(options: Partial<HttpServerOptions> = {}) {
  const { member, server } = await serve(options);
  const port = await server.open(listen, nacosRoutes);
  const ask = async (method: string, target: string, form?: Record<string, string>, headers = {}) => {
    const body = form === undefined ? null : new URLSearchParams(form);
    const response = await fetch(`http://127.0.0.1:${port}/nacos/v1/${target}`, { method, headers, body });
    const text = await response.text();
    const isJson = response.headers.get("content-type") === "application/json";
    return {
      status: response.status,
      headers: response.headers,
      text,
      json: (isJson ? JSON.parse(text) : undefined) as Fields,
    };
  };
  return { member, ask };
}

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
