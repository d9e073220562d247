/** Whether a key that is missing after an outage was deleted, or the registry has come back with older data. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { serveConsul } from "../protocols/consul/serve-consul.ts";
import { linkContext, startLink, statusOf } from "./in-process.ts";
import { serveKeys } from "./key-copies.ts";
import { expectSoon } from "./nacos-round-trip.ts";
import { protocols } from "./protocols.ts";

const kinds = ["consul", "etcd", "zookeeper"] as const;

/** A link that has copied the keys a, b and c, and has then lost its connection. `reconnect` leads it to a port. */
async function cutOffLink(kind: (typeof kinds)[number]) {
  const keys = protocols[kind].keys!;
  const serveWith = async (names: string) => {
    const { url, port } = await (kind === "consul" ? serveConsul() : serveKeys(kind));
    const at = `127.0.0.1:${port}`;
    for (const name of names) await keys.write(at, name, "1");
    return { url, port, at };
  };
  const [home, old] = [await serveWith(""), await serveWith("abc")];
  const sockets: Socket[] = [];
  let port: number | null = old.port;
  const proxy = createServer((socket) => {
    if (port === null) return void socket.destroy();
    sockets.push(pipeline(socket, connect(port, "127.0.0.1"), socket, () => {}));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  const context = linkContext(home.url, "old");
  const url = `${kind}://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  startLink(context, { url, gateway: `${kind}://${home.at}`, keys: [keys.prefix] });
  const reaches = (state: string) => expectSoon(async () => (await statusOf(context))?.state).toBe(state);
  await reaches("in sync");
  port = null;
  for (const socket of sockets) socket.destroy();
  await reaches("stale");
  return { keys, home, old, serveWith, reaches, reconnect: (to: number) => void (port = to) };
}

test.for(kinds)("a deletion during an outage arrives: %s (long)", async (kind) => {
  const { keys, home, old, reconnect } = await cutOffLink(kind);
  await keys.write(old.at, "c", null);
  reconnect(old.port);
  await expectSoon(() => keys.read(home.at, "c")).toBeNull();
});

test.for(kinds)("a registry that comes back with older data deletes no copy: %s (long)", async (kind) => {
  const { keys, home, serveWith, reaches, reconnect } = await cutOffLink(kind);
  reconnect((await serveWith("ab")).port);
  await reaches("incomplete");
  expect(await keys.read(home.at, "c")).toBe("1");
});
