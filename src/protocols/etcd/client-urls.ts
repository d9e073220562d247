/**
 * The addresses of all members for clients of etcd, which then use these instead of the configured ones. Each member
 * writes its own into the keyspace, where clients do not see it.
 */

import type { AddressInfo, Server, Socket } from "node:net";
import { Server as TlsServer, TLSSocket } from "node:tls";
import type { Caller } from "../../serving/contract.ts";
import type { ClusterPicture } from "../../serving/member.ts";
import { readRecord, replaceRecord } from "../common/records.ts";

/**
 * By member id. Leaves out members that serve no etcd clients, or have just started. `socket` is a client's connection
 * to this member.
 */
export function clientUrls(
  caller: Caller,
  { members, member: own }: ClusterPicture,
  socket: Socket,
): ReadonlyMap<string, string> {
  const urls = new Map<string, string>();
  for (const { id, clientUrl } of members) {
    const key = readRecord(caller, `etcd/${id}`);
    if (id === own) urls.set(id, urlOf(clientUrl, socket.localPort, socket instanceof TLSSocket));
    else if (key !== null) urls.set(id, Buffer.from(key.value).toString());
  }
  return urls;
}

/** Announces the address of this member to the cluster if it has changed. */
export async function announceClientUrl(caller: Caller, listener: Server): Promise<void> {
  const { member } = caller;
  if (!listener.listening || member.leader() === null) return;
  // Before the wait, because the listener may close meanwhile.
  const { port } = listener.address() as AddressInfo;
  const { members } = await member.cluster();
  const own = members.find(({ id }) => id === member.id);
  if (own === undefined) return;
  const name = `etcd/${member.id}`;
  const value = Buffer.from(urlOf(own.clientUrl, port, listener instanceof TlsServer));
  if (!value.equals(readRecord(caller, name)?.value ?? Buffer.alloc(0)))
    await replaceRecord(caller, name, value);
}

/** The host is the same as for clients of the HTTP API. */
function urlOf(clientUrl: string, port: number | undefined, hasTls: boolean): string {
  return `${hasTls ? "https" : "http"}://${new URL(clientUrl).hostname}:${port}`;
}
