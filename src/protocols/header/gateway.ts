/** A registry in HTTP headers, as GeeRPC has it: one header for a heartbeat, and one for the list. */

import { text } from "../../serving/listeners/http/response.ts";
import { read, write, type Endpoint } from "../../serving/listeners/http/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { noBody } from "../../serving/listeners/http/body.ts";
import { name, serviceName } from "../../serving/input/schema-parts.ts";
import type { Gateway } from "../gateway.ts";
import { addressesOf } from "./addresses.ts";
import { keepRegistered } from "./heartbeat.ts";

/** One path, and how the names of its headers begin: `X-rpc` for `X-rpc-Server` and `X-rpc-Servers`. */
export interface HeaderRegistry {
  readonly path: string;
  readonly headers: string;
}

export interface HeaderOptions {
  readonly headerRegistries: readonly HeaderRegistry[];
  /** How long an instance stays listed after a heartbeat, milliseconds; 0 means forever. */
  readonly headerTtlMs: number;
}

/** The service of a path that names none. */
const params = { service: serviceName.default("rpc") };
const query = { namespace: name.optional() };

export function headerEndpoints({ headerRegistries, headerTtlMs }: HeaderOptions): Endpoint[] {
  return headerRegistries.flatMap(({ path, headers }) =>
    [path, `${path}/{service}`].flatMap((path) => [
      list(path, `${headers}-Servers`),
      heartbeat(path, `${headers}-Server`, headerTtlMs),
    ]),
  );
}

function list(path: string, header: string): Endpoint {
  return read({
    id: "listInHeader",
    policy: policies.discover,
    path,
    summary: `The addresses of a service in the header ${header}, separated by commas.`,
    params,
    query,
    responses: [{ status: 200, description: "The header has the list.", schema: null }],
    handle: async ({ caller, params: { service }, query: { namespace = caller.namespace } }) => {
      const addresses = await addressesOf(caller, namespace, service);
      if (addresses.length === 0) caller.requireCaughtUp();
      return { kind: "whole", status: 200, headers: { [header]: addresses.join(",") }, content: null };
    },
  });
}

function heartbeat(path: string, header: string, ttlMs: number): Endpoint {
  return write({
    id: "heartbeatInHeader",
    policy: policies.keepInstance,
    method: "POST",
    path,
    summary: `Registers the address in the header ${header}, or renews its lease.`,
    params,
    query,
    keepsResult: false,
    body: noBody,
    responses: [
      { status: 200, description: "The address is listed.", schema: null },
      { status: 500, description: "The header is missing.", schema: null },
    ],
    errors: ["storage_full"],
    handle: async (call) => {
      const address = call.exchange.request.headers[header.toLowerCase()];
      if (typeof address !== "string" || address === "")
        return text(500, `Send the address in the header ${header}, such as tcp@10.0.0.7:9999.\n`);
      const { service } = call.params;
      await keepRegistered(
        call,
        { namespace: call.query.namespace ?? call.caller.namespace, service },
        { header, address, ttlMs },
      );
      return { kind: "whole", status: 200, headers: {}, content: null };
    },
  });
}

export const gateway: Gateway = { routes: headerEndpoints };
