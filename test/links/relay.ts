import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { onTestFinished } from "vitest";

/** Another address for `127.0.0.1:PORT`, which can be switched over as a DNS name can. `alter` may change what the server sends. */
export async function relayTo(first: string, alter = (chunk: Buffer): Buffer | string => chunk) {
  let target = first;
  const sockets = new Set<Socket>();
  const relay = createServer((client) => {
    const server = connect(Number(target.split(":")[1]), "127.0.0.1");
    for (const socket of [client, server]) sockets.add(socket.on("error", () => {}));
    client
      .pipe(server)
      .on("data", (chunk: Buffer) => client.write(alter(chunk)))
      .on("close", () => client.end());
  });
  const switchTo = (next: string): void => {
    target = next;
    for (const socket of sockets) socket.destroy();
  };
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    relay.close();
    switchTo(target);
  });
  return { at: `127.0.0.1:${(relay.address() as AddressInfo).port}`, switchTo };
}
