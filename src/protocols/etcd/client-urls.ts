/**
 * The addresses of all members for clients of etcd, which then use these instead of the configured ones. Each member
 * writes its own into the keyspace, where clients do not see it.
 */

import type { Socket } from "node:net";
import { withTls } from "../../base/lib/host-and-port.ts";
import type { Caller } from "../../serving/contract.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import type { ClusterPicture } from "../../serving/member.ts";
import { readRecord, replaceRecord } from "../common/records.ts";

/**
 * By member id. Leaves out members that serve no etcd clients, or have just started. `socket` is a client's connection
 * to this member. A client with TLS gets only https URLs, and a plain client gets none of them.
 */
export function clientUrls(
  caller: Caller,
  { members, member: own }: ClusterPicture,
  socket: Socket,
): ReadonlyMap<string, string> {
  const hasTls = caller.request.isEncrypted === true;
  const urls = new Map<string, string>();
  for (const { id, clientUrl } of members) {
    const key = readRecord(caller, `etcd/${id}`);
    const announced = key === null ? null : Buffer.from(key.value).toString();
    const url = id === own ? urlOf(clientUrl, socket.localPort, hasTls) : announced;
    if (url !== null && hasTls) urls.set(id, withTls(url));
    else if (url?.startsWith("http:") === true) urls.set(id, url);
  }
  return urls;
}

/** Announces the address of this member to the cluster if it has changed. */
export async function announceClientUrl(caller: Caller, shared: SharedServer): Promise<void> {
  const { member } = caller;
  const port = shared.port();
  if (port === null || member.leader() === null) return;
  const { members } = await member.cluster();
  const own = members.find(({ id }) => id === member.id);
  if (own === undefined) return;
  const name = `etcd/${member.id}`;
  const value = Buffer.from(urlOf(own.clientUrl, port, shared.mode === "tls"));
  if (!value.equals(readRecord(caller, name)?.value ?? Buffer.alloc(0)))
    await replaceRecord(caller, name, value);
}

/** The host is the same as for clients of the HTTP API. */
function urlOf(clientUrl: string, port: number | undefined, hasTls: boolean): string {
  return `${hasTls ? "https" : "http"}://${new URL(clientUrl).hostname}:${port}`;
}
