/**
 * The mark of a data folder whose state differs from the majority's. The next start moves the marked data into
 * `wrong-state.N/` and begins empty. That folder is inside the data folder, because systemd and containers let a member
 * write nowhere else.
 */

import * as fs from "node:fs";
import { join } from "node:path";
import type { BootstrapPeer } from "../replica/bootstrap/bootstrap-port.ts";
import type { Disagreement } from "../replica/observer.ts";
import { makeDurableFolder, syncPath } from "./disk/durable-path.ts";

/** Its name alone is the mark, because a full disk or a crash may leave it empty. */
const markName = "wrong-state.json";

/** An operator may keep other files in the folder, such as backups. */
const ownNames = /^(?:identity\.json|watermark|wal|state\.\d+)(?:\.tmp)?$/;

export const wrongStateInWords = `its state differed from the majority's (${markName})`;

/** Data that a start has set aside. */
export interface KeptState {
  readonly dir: string;
  /** The members at the time of the mark. Empty if the mark cannot be read. */
  readonly peers: readonly BootstrapPeer[];
  /** Whether the leader's log conflicted with committed entries. */
  readonly isOfLog?: true | undefined;
}

/** Synchronous, so that the mark is durable before this process does anything else. Throws if the disk refuses. */
export function markWrongState(
  dir: string,
  disagreement: Disagreement,
  members: readonly BootstrapPeer[],
): void {
  const { index, own, others, isOfLog } = disagreement;
  const peers = members.map(({ id, peerUrl }) => ({ id, peerUrl }));
  const text = `${JSON.stringify({ index, ownHash: own, majorityHash: others, isOfLog, peers }, null, 2)}\n`;
  try {
    fs.writeFileSync(join(dir, markName), text, { mode: 0o600, flush: true });
  } finally {
    const folder = fs.openSync(dir, "r");
    fs.fsyncSync(folder);
    fs.closeSync(folder);
  }
}

export function hasWrongState(dir: string): boolean {
  return fs.existsSync(join(dir, markName));
}

/** The caller holds the folder's lock. The mark moves last, so that the next start completes an interrupted move. */
export async function setWrongStateAside(dir: string): Promise<void> {
  if (!hasWrongState(dir)) return;
  const kept = keptPath(dir, newestKept(dir) + 1);
  await makeDurableFolder(kept);
  for (const names of [fs.readdirSync(dir).filter((name) => ownNames.test(name)), [markName]]) {
    for (const name of names) fs.renameSync(join(dir, name), join(kept, name));
    await syncPath(kept);
    await syncPath(dir);
  }
}

/** The newest data that was set aside in this data folder. */
export function keptStateIn(dir: string): KeptState | null {
  const number = newestKept(dir);
  if (number === 0) return null;
  const kept = keptPath(dir, number);
  try {
    const { peers, isOfLog } = JSON.parse(fs.readFileSync(join(kept, markName), "utf8")) as KeptState;
    return { dir: kept, peers: [...peers], ...(isOfLog === true && { isOfLog }) };
  } catch {
    return { dir: kept, peers: [] };
  }
}

export function keptInWords({ dir, isOfLog }: KeptState): string {
  if (isOfLog === true)
    return `the leader's log conflicted with entries that this member had committed, so the others have lost acknowledged writes; this member's data is kept in ${dir}`;
  return `the member's earlier state differed from the majority's, and is kept in ${dir}`;
}

function keptPath(dir: string, number: number): string {
  return join(dir, `wrong-state.${number}`);
}

/** 0 if there is none. A folder without its mark is incomplete, and does not count. */
function newestKept(dir: string): number {
  const numbers = fs.readdirSync(dir).map((name) => Number(/^wrong-state\.(\d{1,9})$/.exec(name)?.[1] ?? 0));
  return Math.max(0, ...numbers.filter((number) => number > 0 && hasWrongState(keptPath(dir, number))));
}
