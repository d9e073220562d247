import { createServer } from "node:net";

/**
 * Finds out by listening there: the local port of an outgoing connection accepts no connections, but it is
 * still taken.
 */
export function isPortFree(port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer();
    server.once("error", () => done(false));
    server.listen(port, "127.0.0.1", () => server.close(() => done(true)));
  });
}
