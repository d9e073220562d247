import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { linesOf } from "../../../src/client/discovery/watch.ts";
import { startClient as start } from "../../support/clients/client-registry.ts";

test("a watch shows each change once and in order, across members that die", async () => {
  const { fake, registry } = await start(3);
  const abort = new AbortController();
  const seen: string[] = [];
  const reading = (async () => {
    for await (const event of registry.watch({ services: ["echo"], signal: abort.signal })) {
      if (event.type !== "sync") seen.push(event.type === "put" ? event.instance.id : event.type);
    }
  })().catch((error: unknown) => error);
  await expect.poll(() => seen).toEqual(["snapshot"]);
  for (const member of ["n1", "n2"]) {
    fake.put("echo", `before-${member}`);
    await fake.kill(member);
    fake.put("echo", `after-${member}`);
  }
  const changes = ["before-n1", "after-n1", "before-n2", "after-n2"];
  await expect.poll(() => seen).toEqual(["snapshot", ...changes]);
  const reason = new Error("enough");
  abort.abort(reason);
  expect(await reading).toBe(reason);
  await expect.poll(() => fake.openWatches).toEqual([]);
});

test("lines and characters that are split between chunks arrive whole", async () => {
  const chunks = [...Buffer.from("Zürich\n杭州\n")].map((byte) => Buffer.of(byte));
  expect(await Array.fromAsync(linesOf(Readable.from(chunks), () => {}))).toEqual(["Zürich", "杭州"]);
});

test("a watch that is refused says why", async () => {
  const { fake, registry } = await start();
  fake.misbehave = () => ({
    status: 400,
    body: { code: "invalid_argument", detail: "bad prefix", outcome: "none", retryable: false },
  });
  await expect(registry.watch({ prefixes: ["?"] }).next()).rejects.toMatchObject({
    code: "invalid_argument",
  });
});

test("a reader that stops closes its connection", async () => {
  const { fake, registry } = await start();
  fake.put("echo", "e1");
  for await (const event of registry.watch()) {
    expect(event.type).toBe("snapshot");
    break;
  }
  await expect.poll(() => fake.openWatches).toEqual([]);
});
