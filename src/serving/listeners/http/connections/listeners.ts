/**
 * The sockets that listen for clients. In each turn of its event loop Node accepts one new connection from
 * each listening socket, however many wait. Under load, when turns take long, a new client would wait for
 * seconds behind all others, even with a renewal. So several sockets listen at one port, and the kernel
 * spreads new connections over them.
 *
 * Measured with 600 connections that ask without a pause, and 200 new clients at once: the last of these has
 * its response after 8 s. With a single socket it takes 22 to 33 s.
 */

import { createServer, type AddressInfo, type Server } from "node:net";
import { queueLength } from "../../../overload/accept-queues.ts";

/**
 * How many connections are accepted in one turn. Each costs about as much as a small request, so more would
 * only make turns longer. Only Linux spreads the connections of one port.
 */
export const listenersPerPort = process.platform === "linux" ? 8 : 1;

interface Address {
  readonly host: string;
  readonly port: number;
}

/**
 * Resolves with the address at which all of the servers listen. Rejects if the port is taken, also by a
 * process that would share it.
 */
export async function listenAtOnePort(servers: readonly Server[], requested: Address): Promise<AddressInfo> {
  const [first, ...others] = servers;
  if (first === undefined) throw new Error("there is no server to listen with");
  if (requested.port !== 0 && others.length > 0) await checkFree(requested);
  const bound = await listen(first, { ...requested, reusePort: others.length > 0 });
  for (const server of others) await listen(server, { ...requested, port: bound.port, reusePort: true });
  return bound;
}

async function checkFree(requested: Address): Promise<void> {
  const probe = createServer((socket) => socket.destroy());
  await listen(probe, { ...requested, reusePort: false });
  await new Promise((resolve) => probe.close(resolve));
}

function listen(server: Server, options: Address & { readonly reusePort: boolean }): Promise<AddressInfo> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ ...options, backlog: queueLength }, () => {
      server.off("error", reject);
      resolve(server.address() as AddressInfo);
    });
  });
}
