/** What the drivers of the small gateways share. */

import type { Endpoint, Lacking, Provider } from "./driver.ts";

/** Rejects unless the status is a success, or `absent`. */
export async function ask(
  { url, token }: Endpoint,
  path: string,
  {
    absent,
    headers,
    ...init
  }: RequestInit & { readonly absent?: number; readonly headers?: Record<string, string> } = {},
): Promise<Response> {
  // These clients have the token in their address.
  const authorization = `Basic ${Buffer.from(`:${token}`).toString("base64")}`;
  const response = await fetch(url + path, { ...init, headers: { ...headers, authorization } });
  if (response.ok || response.status === absent) return response;
  throw new Error(`${response.status} ${await response.text()}`);
}

/** A provider without a connection, which simply registers again. */
export async function repeating(register: () => Promise<unknown>): Promise<Provider> {
  await register();
  return { reconnect: async () => void (await register()) };
}

/** Of `host:port`, with anything before it. */
export function portsIn(addresses: readonly string[]): readonly number[] {
  return addresses
    .filter((address) => address !== "")
    .map((address) => Number(/:(\d+)[^:]*$/.exec(address)?.[1]));
}

export const noKeys: Lacking = { lacks: "the protocol has no keys" };
export const onlyReads: Lacking = { lacks: "the protocol only reads" };
export const onlyPolls: Lacking = { lacks: "its clients poll on their own schedule" };
