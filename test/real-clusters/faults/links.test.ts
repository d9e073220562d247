// The network of ./scripts/torture: it must cut exactly the links that a test names.

import { once } from "node:events";
import { Agent, createServer, request, type IncomingMessage } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { Links } from "../../../scripts/lib/torture/links.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { waitFor } from "../../support/time/wait-for.ts";

const cleanUps: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0)) await cleanUp();
});

/** A server in the place of n2, a relay in front of it, and a client. */
async function scene() {
  const heard: string[] = [];
  const server = createServer((incoming, response) => {
    heard.push(incoming.url ?? "");
    response.end("answered");
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const [port = 0] = await freePorts(1);
  const links = new Links();
  await links.add({ id: "n2", port, targetPort: (server.address() as AddressInfo).port });
  cleanUps.push(
    () => links.close(),
    () => new Promise((resolve) => server.close(resolve)),
  );
  const ask = (path: string, from: string): Promise<string> =>
    new Promise((resolve) => {
      const agent = new Agent();
      const headers = { "Rollcall-From": from };
      const asked = request({ host: "127.0.0.1", port, path, agent, headers });
      asked.on("response", (answer: IncomingMessage) => {
        answer.resume();
        answer.on("end", () => {
          agent.destroy();
          resolve("answered");
        });
      });
      asked.on("error", () => resolve("broken"));
      asked.end();
    });
  return { links, port, heard, ask };
}

test("a link that is not cut delivers requests", async () => {
  const { heard, ask } = await scene();
  expect(await ask("/1", "n1")).toBe("answered");
  expect(heard).toEqual(["/1"]);
});

test("a request on a cut link arrives when the link is healed", async () => {
  const { links, heard, ask } = await scene();
  links.cut("n1", "n2");
  const held = ask("/held", "n1");
  expect(await ask("/other", "n3"), "from somebody else").toBe("answered");
  expect(heard).toEqual(["/other"]);
  links.heal("arrives");
  expect(await held).toBe("answered");
  expect(heard).toEqual(["/other", "/held"]);
});

test("a link that is cut in one direction delivers the request and holds back the response", async () => {
  const { links, heard, ask } = await scene();
  links.cut("n2", "n1");
  let end = "none yet";
  const asked = ask("/1", "n1").then((how) => (end = how));
  await waitFor(() => heard.length === 1, { what: "the request arrives" });
  expect(await ask("/2", "n3")).toBe("answered");
  expect(end).toBe("none yet");
  links.heal("arrives");
  await asked;
  expect(end).toBe("answered");
});

test("a connection with data that was held back may break instead", async () => {
  const { links, heard, ask } = await scene();
  links.cut("n1", "n2");
  const held = ask("/held", "n1");
  // The relay accepts connections in order, so by now it has the request of n1.
  expect(await ask("/other", "n3")).toBe("answered");
  links.heal("is lost");
  expect(await held).toBe("broken");
  expect(heard).toEqual(["/other"]);
});

test("a slow link delivers everything", async () => {
  const { links, ask } = await scene();
  links.slow(() => 5);
  expect(await Promise.all([ask("/1", "n1"), ask("/2", "n3")])).toEqual(["answered", "answered"]);
});

test("a connection that ends without a request leaves nothing open", async () => {
  const { links, port } = await scene();
  const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  socket.end();
  await once(socket, "close");
  await expect(links.close()).resolves.toBeUndefined();
});

test("a connection that does not name its member is refused", async () => {
  const { heard, ask } = await scene();
  expect(await ask("/1", "")).toBe("broken");
  expect(heard).toEqual([]);
});
