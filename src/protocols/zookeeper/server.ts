/** The port for clients of ZooKeeper. */

import type { Socket } from "node:net";
import type { ProtocolServer } from "../../serving/listeners/acceptor.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import { BodyMemory } from "../../serving/overload/body-memory.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { Figures } from "./commands.ts";
import { removeEmptyContainers } from "./containers.ts";
import { Connection, type ZooKeeperPort } from "./connection.ts";

/** How often empty containers are removed, milliseconds. As in ZooKeeper. */
const containersEveryMs = 60_000;

export function zooKeeperServer(shared: SharedServer): ProtocolServer {
  const { core } = shared;
  const unread = new BodyMemory(core.limits.watch.unreadBytesMax);
  const port: ZooKeeperPort = { ...shared, sessions: new Map(), figures: new Figures(), unread };
  const connections = new Set<Connection>();
  const serve = (socket: Socket): void => {
    // The client has gone. `close` follows, and ends everything that belongs to it.
    socket.on("error", () => {});
    socket.allowHalfOpen = false;
    const connection = connect(port, socket);
    if (connection === null) return void socket.destroy();
    connections.add(connection);
    socket.once("close", () => connections.delete(connection));
    connection.serve().catch((error: unknown) => core.reportBug("a ZooKeeper request failed", error));
  };
  core.whileLeader("remove empty ZooKeeper containers", containersEveryMs, removeEmptyContainers);
  return {
    serve,
    stop: () => {
      for (const connection of connections) connection.end();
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
