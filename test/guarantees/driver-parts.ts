/** What the drivers of the small gateways share. */

import type { Endpoint, Lacking, Provider } from "./driver.ts";
import { StatusError } from "./refusal.ts";

interface Asked {
  readonly method?: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Rejects unless the status is a success. */
export async function ask(
  { url, token }: Endpoint,
  path: string,
  { headers, ...init }: Asked = {},
): Promise<Response> {
  // These clients have the token in their address.
  const authorization = `Basic ${Buffer.from(`:${token}`).toString("base64")}`;
  const response = await fetch(url + path, { ...init, headers: { ...headers, authorization } });
  if (response.ok) return response;
  throw new StatusError(response.status, await response.text());
}

/** A provider without a connection, which simply registers again. */
export async function repeating(register: () => Promise<unknown>): Promise<Provider> {
  await register();
  return {
    reconnect: async () => {
      await register();
    },
  };
}

/** Of `host:port`, with anything before it. */
export function portsIn(addresses: readonly string[]): readonly number[] {
  return addresses
    .filter((address) => address !== "")
    .map((address) => Number(/:(\d+)[^:]*$/.exec(address)?.[1]));
}

export const noKeys: Lacking = { lacks: "the protocol has no keys" };
export const noMembers: Lacking = { lacks: "the protocol does not show the health of its servers" };
export const onlyReads: Lacking = { lacks: "the protocol only reads" };
export const onlyPolls: Lacking = { lacks: "its clients poll on their own schedule" };
