/** The port for clients of ZooKeeper. */

import { createServer, type Socket } from "node:net";
import { createServer as createTlsServer, Server as TlsServer } from "node:tls";
import {
  tlsOptions,
  type ProtocolServer,
  type SharedServer,
} from "../../serving/listeners/http/http-server.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { Figures } from "./commands.ts";
import { removeEmptyContainers } from "./containers.ts";
import { Connection, type ZooKeeperPort } from "./connection.ts";

/** How often empty containers are removed, milliseconds. As in ZooKeeper. */
const containersEveryMs = 60_000;

export function zooKeeperServer(shared: SharedServer): ProtocolServer {
  const { tls, core } = shared;
  const port: ZooKeeperPort = { ...shared, sessions: new Map(), figures: new Figures() };
  const connections = new Map<Socket, Connection>();
  const accept = (socket: Socket): void => {
    // The client has gone. `close` follows, and ends everything that belongs to it.
    socket.on("error", () => {});
    socket.setNoDelay(true);
    const connection = connect(port, socket);
    if (connection === null) return void socket.destroy();
    connections.set(socket, connection);
    socket.once("close", () => connections.delete(socket));
    connection.serve().catch((error: unknown) => core.reportBug("a ZooKeeper request failed", error));
  };
  const server = tls === null ? createServer(accept) : createTlsServer(tlsOptions(tls), accept);
  core.whileLeader("remove empty ZooKeeper containers", containersEveryMs, removeEmptyContainers);
  return {
    listener: server,
    setTls: (changed) => {
      if (server instanceof TlsServer) server.setSecureContext(tlsOptions(changed));
    },
    stop: async (deadlineMs) => {
      const closed = new Promise((resolve) => server.close(resolve));
      for (const connection of connections.values()) connection.end();
      const deadline = setTimeout(() => {
        for (const socket of connections.keys()) socket.destroy();
      }, deadlineMs);
      await closed;
      clearTimeout(deadline);
    },
  };
}

/** Null if this member cannot serve another client. Then the client has to try another member. */
function connect(port: ZooKeeperPort, socket: Socket): Connection | null {
  try {
    return new Connection(port, socket);
  } catch (error) {
    if (error instanceof RollcallError) return null;
    throw error;
  }
}
