/** The real HTTP API over a member without a cluster, which names itself where it really answers. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { must } from "../../src/base/lib/assert.ts";
import type { SnapshotSource } from "../../src/cluster/replica/ports.ts";
import { backupBytes, backupFormat } from "../../src/cluster/replica/snapshots/backup.ts";
import { createCluster } from "../../src/cluster/storage/disaster/new-cluster.ts";
import { openMemberStorage } from "../../src/cluster/storage/open-member.ts";
import type { LocalMember } from "../support/clusters/local-member.ts";
import { serve } from "../protocols/native/harness.ts";
import { restoring } from "../support/values/records.ts";

export async function servedMember(
  options: Parameters<typeof serve>[0] = {},
): Promise<{ readonly url: string; readonly member: LocalMember }> {
  const { url, member } = await serve(options);
  await nameItself(member, url);
  return { url, member };
}

export async function nameItself(member: LocalMember, url: string): Promise<void> {
  const picture = await member.cluster();
  member.cluster = async () => {
    const raft = { ...picture.raft, membership: { ...picture.raft.membership, learners: [] } };
    const [self] = picture.members;
    return { ...picture, raft, members: self === undefined ? [] : [{ ...self, clientUrl: url }] };
  };
}

let emptyBackup: Promise<Buffer> | undefined;

/** For `member.backup`, which by itself gives only text. */
export async function backupOfNothing(): Promise<AsyncIterable<Uint8Array>> {
  return Readable.from([await (emptyBackup ??= makeBackup())]);
}

async function makeBackup(): Promise<Buffer> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-backup-"));
  const dir = join(folder, "n1");
  const member = { id: "n1", peerUrl: "http://127.0.0.1:1", clientUrl: "http://127.0.0.1:2" };
  await createCluster({ ...restoring, dir, member, records: [] });
  const storage = await openMemberStorage({ dir, memberId: "n1" });
  const source = await new Promise<SnapshotSource>((resolve) => {
    must(storage.state, "a member").openSnapshot((_failure, opened) => resolve(must(opened, "a snapshot")));
  });
  const header = {
    format: backupFormat,
    clusterId: "c1",
    member: "n1",
    index: 1,
    term: 1,
    version: "0",
    staleMs: 0,
  };
  const bytes = await buffer(backupBytes(source, header));
  await storage.close();
  rmSync(folder, { recursive: true });
  return bytes;
}
