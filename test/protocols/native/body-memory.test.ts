import { expect, onTestFinished, test, vi } from "vitest";
import { dial, statusesIn } from "./dial.ts";
import { serve } from "./harness.ts";

const bodyBytesMax = 10_000;

async function start() {
  const served = await serve({ bodyBytesMax });
  const { overload } = served.core;
  // A client cannot see when the member has read a part of its body.
  let countedBytes = 0;
  for (const memory of new Set([overload.bodyMemory("high"), overload.bodyMemory("registration")])) {
    const track = memory.track.bind(memory);
    vi.spyOn(memory, "track").mockImplementation((response, refuse) => {
      const body = track(response, refuse);
      const add = (bytes: number): void => {
        countedBytes += bytes;
        body.add(bytes);
      };
      return { ...body, add };
    });
  }

  /** Sends `bytes` blanks of a body, and resolves when the member has counted them. `finish` sends the rest. */
  async function begin(line: string, bytes: number) {
    const { socket, text } = await dial(served.port);
    onTestFinished(() => void socket.destroy());
    const rest = JSON.stringify({ host: "h", port: 1 });
    const before = countedBytes;
    const head = `${line} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${bytes + rest.length}\r\n\r\n`;
    socket.write(head + " ".repeat(bytes));
    await expect.poll(() => countedBytes).toBe(before + bytes);
    return { text, status: () => statusesIn(text())[0], finish: () => socket.write(rest) };
  }
  return { ...served, begin };
}

const registration = (id: string): string => `PUT /v1/services/web/instances/${id}`;

test("when unfinished bodies need too much memory, the largest is refused, and small ones are served", async () => {
  const { begin } = await start();
  const oldest = await begin(registration("a1"), 3_000);
  const largest = await begin(registration("a2"), 5_000);
  const newest = await begin(registration("a3"), 4_000);
  const statuses = () => [oldest, largest, newest].map(({ status }) => status());
  await expect.poll(statuses).toContain("503");
  expect(statuses()).toEqual([undefined, "503", undefined]);
  expect(largest.text()).toContain("This member already holds 10000 bytes of request bodies.");
  oldest.finish();
  newest.finish();
  await expect.poll(statuses).toEqual(["201", "503", "201"]);
});

test("a complete body keeps its memory until its response is sent", async () => {
  const { begin, register, member } = await start();
  member.held = [];
  const complete = await begin(registration("a1"), 9_900);
  complete.finish();
  await expect.poll(() => member.held).toHaveLength(1);
  const small = await begin(registration("a2"), 200);
  await expect.poll(small.status).toBe("503");
  member.release();
  await expect.poll(complete.status).toBe("201");
  expect((await register("a2", { metadata: { note: "x".repeat(200) } })).status).toBe(201);
});

test("the bodies of renewals have memory of their own", async () => {
  const { begin, ask, register } = await start();
  await register("a1");
  const renewals = [{ service: "web", id: "a1" }];
  const renew = async () => (await ask("POST", "/v1/renewals", { body: { renewals } })).status;
  const other = await begin("POST /v1/batch", bodyBytesMax);
  expect(await renew()).toBe(200);
  const large = await begin("POST /v1/renewals", bodyBytesMax);
  expect(await renew()).toBe(200);
  await expect.poll(large.status).toBe("503");
  expect(other.text()).toBe("");
  // The other memory was full all the time.
  expect((await register("a2")).status).toBe(201);
  await expect.poll(other.status).toBe("503");
});
