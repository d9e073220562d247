import type { ServerResponse } from "node:http";
import { PassThrough, Writable } from "node:stream";
import { expect, test, vi } from "vitest";
import type { WatchFilter } from "../../../src/protocols/native/watch/filter.ts";
import { WatchHub } from "../../../src/protocols/native/watch/hub.ts";
import type { MemberCore } from "../../../src/serving/core.ts";
import type { WatchLimits } from "../../../src/serving/limits.ts";
import { policies } from "../../../src/serving/policy.ts";
import { register } from "../../support/values/commands.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

const filter = { namespace: "default", services: ["web"], prefixes: [] };

function aHub(watchLimits: Partial<WatchLimits> = {}) {
  const { core, member } = localCore({ watchLimits });
  core.shared(WatchHub);
  return { core, member };
}

/** Subscribes now. Returns the function that opens the watch. */
function subscribe(
  core: MemberCore,
  output: Writable,
  wanted: WatchFilter = filter,
): (afterRevision: number | null) => void {
  const subscription = core.identify(aRequest(output), policies.listServices).subscribe();
  // The stream only uses what every writable has.
  const response = output as unknown as ServerResponse;
  return (afterRevision) =>
    core.shared(WatchHub).open(subscription, response, wanted, "ndjson", afterRevision);
}

/** Opens a watch in this turn of the event loop. Returns what it has been sent so far, as "revision type". */
function watch(core: MemberCore, afterRevision: number | null, meanwhile = (): void => {}): () => string[] {
  const output = new PassThrough();
  let text = "";
  output.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  const open = subscribe(core, output);
  meanwhile();
  open(afterRevision);
  return () =>
    text
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => JSON.parse(line) as { readonly revision: number; readonly type: string })
      .map(({ revision, type }) => `${revision} ${type}`);
}

const delivered = async (): Promise<void> => {
  for (let i = 0; i < 5; i += 1) await new Promise((resolve) => setImmediate(resolve));
};

test("a watch that opens between a change and its delivery gets the change once", async () => {
  const { core, member } = aHub();
  const before = watch(core, null);
  member.commit(register("a"));
  const fresh = watch(core, null);
  const resumed = watch(core, 0);
  member.commit(register("b"));
  const late = watch(core, null);
  await delivered();
  expect(before()).toEqual(["0 snapshot", "1 put", "2 put"]);
  expect(fresh()).toEqual(["1 snapshot", "2 put"]);
  expect(resumed()).toEqual(["1 put", "1 sync", "2 put"]);
  expect(late()).toEqual(["2 snapshot"]);
});

test("a watch of an unchanged service resumes without reading the changes of other services", async () => {
  const { core, member } = aHub();
  member.commit(register("a"));
  member.commit(register("a", {}, "other"));
  await delivered();
  const eventsSince = vi.spyOn(member.registry, "eventsSince");
  const resumed = watch(core, 1);
  expect(eventsSince).not.toHaveBeenCalled();
  member.commit(register("b"));
  await delivered();
  expect(resumed()).toEqual(["2 sync", "3 put"]);
});

test("changes of one turn of the event loop reach a stream together, in order", async () => {
  const { core, member } = aHub();
  const watching = watch(core, null);
  for (let i = 0; i < 20; i += 1) member.commit(register(`i${i}`));
  expect(watching()).toEqual(["0 snapshot"]);
  await delivered();
  expect(watching()).toEqual(["0 snapshot", ...Array.from({ length: 20 }, (_, i) => `${i + 1} put`)]);
});

test("very many streams are written in several turns, and each still gets every change once and in order (long)", async () => {
  const { core, member } = aHub({ syncEveryMs: 1 });
  const watches = Array.from({ length: 1_200 }, () => watch(core, null));
  for (const id of ["a", "b", "c"]) {
    member.commit(register(id));
    await new Promise((resolve) => setImmediate(resolve));
  }
  const late = watch(core, null);
  member.commit(register("d"));
  await expect.poll(late).toContain("4 put");
  await delivered();
  const changes = ["0 snapshot", "1 put", "2 put", "3 put", "4 put"];
  for (const seen of watches) expect(seen().filter((event) => !event.endsWith("sync"))).toEqual(changes);
  expect(late().filter((event) => !event.endsWith("sync"))).toEqual(["3 snapshot", "4 put"]);
});

test("a stream misses nothing when the member does not report a change", async () => {
  const { core, member } = aHub();
  const watching = watch(core, null);
  await delivered();
  member.isSilent = true;
  member.commit(register("a"));
  member.commit(register("b"));
  member.isSilent = false;
  member.commit(register("c"));
  await delivered();
  expect(watching()).toEqual(["0 snapshot", "1 put", "2 put", "3 put"]);
});

test("watches follow at once when the member installs a snapshot", async () => {
  const { core, member } = aHub();
  const watching = watch(core, null);
  member.isSilent = true;
  member.commit(register("a"));
  member.isSilent = false;
  member.tell([]);
  await delivered();
  expect(watching()).toEqual(["0 snapshot", "1 put"]);
});

test("watches follow at once when a snapshot is installed right after a change", async () => {
  const { core, member } = aHub();
  const watching = watch(core, null);
  member.commit(register("a"));
  member.isSilent = true;
  member.commit(register("b"));
  member.isSilent = false;
  member.tell([]);
  await delivered();
  expect(watching()).toEqual(["0 snapshot", "1 put", "2 put"]);
});

test("watches get changes that the member did not report between two others", async () => {
  const { core, member } = aHub();
  const watching = watch(core, null);
  member.commit(register("a"));
  member.isSilent = true;
  member.commit(register("b"));
  member.isSilent = false;
  member.tell([]);
  member.commit(register("c"));
  await delivered();
  expect(watching()).toEqual(["0 snapshot", "1 put", "2 put", "3 put"]);
});

test("a watch that missed more than missedChangesMax gets a snapshot", async () => {
  const { core, member } = aHub({ missedChangesMax: 3 });
  const watching = watch(core, null);
  const miss = async (ids: readonly string[]): Promise<void> => {
    member.isSilent = true;
    for (const id of ids) member.commit(register(id));
    member.isSilent = false;
    member.tell([]);
    await delivered();
  };
  await miss(["a", "b", "c"]);
  await miss(["d", "e", "f", "g"]);
  expect(watching()).toEqual(["0 snapshot", "1 put", "2 put", "3 put", "7 snapshot"]);
});

test("changes that wait for their delivery are given up for a snapshot once the window has dropped them (long)", async () => {
  const { core, member } = aHub({ syncEveryMs: 1 });
  const watching = watch(core, null);
  const tags = Array.from({ length: 8 }, (_, i) => String(i).padEnd(16_384));
  for (let weight = 0; weight < 600; weight += 1) member.commit(register("a", { tags, weight }));
  await expect.poll(() => watching().slice(0, 2)).toEqual(["0 snapshot", "600 snapshot"]);
});

test("a member that stops right after a change does not send its clients back to an older revision", async () => {
  const { core, member } = aHub();
  const before = watch(core, null);
  member.commit(register("a"));
  const fresh = watch(core, null);
  core.stop();
  await delivered();
  expect(before()).toEqual(["0 snapshot", "0 goaway"]);
  expect(fresh()).toEqual(["1 snapshot", "1 goaway"]);
});

test("a large snapshot waits in the registry for a client that reads slowly, and arrives whole", async () => {
  const { core, member } = aHub();
  for (let i = 0; i < 2_000; i += 1) member.commit(register(`i${i}`, { version: "1".padEnd(60, "0") }));
  await delivered();
  const output = new PassThrough();
  subscribe(core, output)(null);
  expect(output.writableLength + output.readableLength).toBeLessThan(200_000);
  member.commit(register("later"));
  let text = "";
  output.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  while (!text.includes('"later"')) await delivered();
  const [snapshot, change] = text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line));
  expect(snapshot).toMatchObject({ type: "snapshot", revision: 2_000 });
  expect(snapshot.services.web).toHaveLength(2_000);
  expect(change).toMatchObject({ type: "put", revision: 2_001 });
});

test("of clients that read nothing, the longest silent are disconnected when too much waits for them", async () => {
  const { core, member } = aHub({ unreadBytesMax: 100_000, syncEveryMs: 1 });
  for (let i = 0; i < 500; i += 1) member.commit(register(`i${i}`, { version: "1".padEnd(60, "0") }));
  // They never say that they have taken a write.
  const outputs = Array.from({ length: 3 }, () => new Writable({ write: () => {} }));
  for (const output of outputs) subscribe(core, output)(null);
  while (outputs.filter(({ destroyed }) => destroyed).length < 2) await delivered();
  expect(outputs[2]!.destroyed).toBe(false);
});

test("a watch that waited for a revision while the member stopped is ended too", async () => {
  const { core, member } = aHub();
  member.commit(register("a"));
  await delivered();
  const late = watch(core, 0, () => core.stop());
  await delivered();
  expect(late()).toEqual(["1 put", "1 sync", "1 goaway"]);
});

test("a watch of a service and one of its name with a line break as a prefix share nothing", async () => {
  const { core, member } = aHub();
  member.commit(register("a"));
  const outputs = [{ ...filter, services: [], prefixes: ["web\n"] }, filter].map((one) => {
    const output = new PassThrough();
    subscribe(core, output, one)(null);
    return output;
  });
  member.commit(register("b"));
  await delivered();
  const ids = outputs.map((output) => String(output.read(output.readableLength)).match(/"id":"."/g));
  expect(ids).toEqual([null, ['"id":"a"', '"id":"b"']]);
});
