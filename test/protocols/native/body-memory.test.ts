import { expect, onTestFinished, test } from "vitest";
import { waitFor } from "../../support/wait-for.ts";
import { dial, statusesIn } from "./dial.ts";
import { serve } from "./harness.ts";

async function begin(port: number, path: string, bytes: number) {
  const client = await dial(port);
  onTestFinished(() => void client.socket.destroy());
  const head = `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n`;
  client.socket.write(head + " ".repeat(bytes));
  return client;
}

test("when unfinished bodies need too much memory, the largest is refused, and small ones are served", async () => {
  const { port, register } = await serve({ bodyBytesMax: 100_000 });
  const large = await begin(port, "/v1/batch", 70_000);
  const second = await begin(port, "/v1/batch", 60_000);
  await waitFor(() => statusesIn(large.text() + second.text()).length > 0, { what: "one is refused" });
  expect(statusesIn(large.text() + second.text())).toEqual(["503"]);
  expect(large.text() + second.text()).toContain("This member already holds 100000 bytes of request bodies.");
  await register("a1");
});

test("the bodies of renewals have memory of their own", async () => {
  const { port, ask, register } = await serve({ bodyBytesMax: 100_000 });
  await register("a1");
  const others = await begin(port, "/v1/batch", 99_000);
  const renewals = [{ service: "web", id: "a1" }];
  expect((await ask("POST", "/v1/renewals", { body: { renewals } })).status).toBe(200);
  expect(others.text()).toBe("");
  const large = await begin(port, "/v1/renewals", 99_000);
  const second = await begin(port, "/v1/renewals", 60_000);
  await waitFor(() => statusesIn(large.text() + second.text()).length > 0, { what: "one is refused" });
  expect((await ask("POST", "/v1/renewals", { body: { renewals } })).status).toBe(200);
});
