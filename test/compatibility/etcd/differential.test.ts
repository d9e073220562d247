/** The same random requests to etcd and to Rollcall must get the same answers and the same events. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { EtcdClient, EtcdError, type Asked } from "../../support/clients/etcd-client.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startServers } from "../clients.ts";
import { requests } from "../../support/clients/etcd-requests.ts";

const runs = Number(process.env["RUNS"] ?? 300);

test("random requests get the answers that etcd gives", { timeout: 3_600_000 }, async (context) => {
  needs(context, "etcd");
  const [etcd, rollcall] = await Promise.all([startEtcd(), startRollcall()]);
  const seed = Number(process.env["SEED"] ?? 1);
  const property = fc.property(requests, async (asked) => {
    const [theirs, ours] = await Promise.all([answersTo(etcd, asked), answersTo(rollcall, asked)]);
    expect(ours).toEqual(theirs);
  });
  await fc.assert(property, { seed, numRuns: runs });
});

async function startEtcd(): Promise<EtcdClient> {
  const [clients, peers] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const folder = mkdtempSync(join(tmpdir(), "rollcall-etcd-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  new ShellProcess(
    `etcd --data-dir ${folder} --log-level panic --unsafe-no-fsync --listen-client-urls ${clients} --advertise-client-urls ${clients} --listen-peer-urls ${peers}`,
  );
  await waitFor(() => fetch(`${clients}/readyz`).then(({ ok }) => ok), { what: "etcd is ready" });
  return new EtcdClient(clients ?? "");
}

async function startRollcall(): Promise<EtcdClient> {
  const { addresses } = await startServers("etcd-listen", {
    withoutTokens: "the real server gets the same requests, and has no authentication",
  });
  const [client, other] = addresses.map((address) => new EtcdClient(`http://${address}`));
  const knowsAll = async (asked: EtcdClient): Promise<boolean> =>
    (await asked.ask("memberList", {})).members.every(({ clientUrls }) => clientUrls.length === 1);
  // Each member writes its address, which raises the revision. It shows its own one even before that.
  await waitFor(async () => (await knowsAll(client!)) && (await knowsAll(other!)), {
    what: "every member has told its address",
  });
  return client!;
}

/** All answers, and then the events of all watches, without what is different in every cluster. */
async function answersTo(client: EtcdClient, asked: readonly Asked[]): Promise<readonly unknown[]> {
  const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
  for (const { id } of (await client.ask("leaseLeases", {})).leases) await client.ask("leaseRevoke", { id });
  await client.ask("deleteRange", everything);
  const first = (await client.ask("range", everything)).header?.revision ?? 0;
  const watches = client.watch();
  const a = { key: Buffer.from("a"), rangeEnd: Buffer.from("b") };
  for (const create of [{ ...everything, prevKv: true }, a, { ...everything, filters: [0] }]) {
    watches.send({ create });
    await watches.next();
  }

  const answers: unknown[] = [];
  for (const [method, request] of asked) {
    const answer = await client.ask(method, shift(request, first) as never).catch((error: unknown) => {
      if (!(error instanceof EtcdError)) throw error;
      const { code, message } = error;
      // A request may have both mistakes, and either may be reported.
      return /(key|lease) not found/.test(message) ? "not found" : { code, message };
    });
    answers.push(shift(answer, -first));
  }

  watches.send({ progress: {} });
  const events = new Map<number, unknown[]>([0, 1, 2].map((id) => [id, []]));
  for (let next = await watches.next(); next.watchId >= 0; next = await watches.next())
    events.get(next.watchId)?.push(...(shift(next.events, -first) as unknown[]));
  watches.cancel();
  return [...answers, ...events.values()];
}

/**
 * Moves all revisions. Makes bytes readable, and leaves out the ids of the cluster and the time that is left of a
 * lease.
 */
function shift(value: unknown, by: number, name = ""): unknown {
  if (typeof value === "number") return value > 0 && /revision$/i.test(name) ? value + by : value;
  if (Array.isArray(value)) return value.map((item) => shift(item, by, name));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) {
    return by < 0 && value instanceof Uint8Array ? Buffer.from(value).toString("latin1") : value;
  }
  const left = ["clusterId", "memberId", "raftTerm", ...("grantedTtl" in value ? ["ttl"] : [])];
  const entries = Object.entries(value).filter(([field]) => !left.includes(field));
  return Object.fromEntries(entries.map(([field, item]) => [field, shift(item, by, field)]));
}
