import { createSocket } from "node:dgram";
import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { UdpPort } from "../../../src/base/net/udp-port.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needsSecondLoopback } from "../../support/needs.ts";

test("at 0.0.0.0, a response comes from the address that was asked, also from one that the machine gets later", async (context) => {
  await needsSecondLoopback(context);
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const [port = 0] = await freePorts(1);
  const own = ["127.0.0.1", "127.0.0.2"];
  const server = await UdpPort.open({
    address: "0.0.0.0",
    port,
    respond: (message) => Promise.resolve(message),
    onError: (error) => expect.unreachable(error.message),
    ownAddresses: () => own,
  });
  const client = createSocket("udp4").bind(0, "127.0.0.1");
  onTestFinished(() => server.close());
  onTestFinished(() => void client.close());
  const senderAt = async (address: string): Promise<string> => {
    client.send("hello", port, address);
    return ((await once(client, "message")) as [Buffer, { address: string }])[1].address;
  };
  expect(await senderAt("127.0.0.2")).toBe("127.0.0.2");
  own.push("127.0.0.3");
  now.mockReturnValue(1_000);
  expect([await senderAt("127.0.0.3"), await senderAt("127.0.0.3")]).toEqual(["127.0.0.1", "127.0.0.3"]);
});
