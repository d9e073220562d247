/** How full memory and the keyspace are. A member that reports one of these checks is still ready. */

import type { ReadinessCheck } from "../types.ts";
import { bytesInWords } from "../../base/lib/in-words.ts";

/** `low`: little room is left. `full`: growth is refused. */
export type Level = "ok" | "low" | "full";

const lowFrom = 0.8;

/** A level ends this much below its start, so that it does not begin and end with every write. */
const relief = 0.05;

/** `share`: 1 at the limit. */
export function levelOf(share: number, before: Level = "ok"): Level {
  if (share >= (before === "full" ? 1 - relief : 1)) return "full";
  return share >= (before === "ok" ? lowFrom : lowFrom - relief) ? "low" : "ok";
}

/** The memory of a member, by the limit that is nearest. */
export interface MemoryUse {
  /** `heap`: the objects that V8 keeps. `container`: the whole process, against the limit of its cgroup. */
  readonly kind: "heap" | "container";
  readonly usedBytes: number;
  /** From here on the registry may not grow. The process ends only well above it. */
  readonly limitBytes: number;
}

export interface MemoryOfMember extends MemoryUse {
  readonly member: string;
  readonly level: Level;
}

/** All members say the same of a full one, without figures that change, so that `doctor` shows it once. */
export function memoryCheck({ member, level, kind, usedBytes, limitBytes }: MemoryOfMember): ReadinessCheck {
  const limit = `the ${bytesInWords(limitBytes)} of ${kind === "heap" ? "its heap" : "its container's memory"} that the registry may use`;
  const check = { name: "memory", ok: true, member };
  if (level === "full")
    return {
      ...check,
      code: "memory_full",
      detail: `member ${member} has filled ${limit}, so new instances and keys are rejected`,
    };
  const percent = Math.floor((100 * usedBytes) / limitBytes);
  return { ...check, code: "memory_low", detail: `member ${member} has filled ${percent} % of ${limit}` };
}

export interface KeyspaceUse {
  readonly bytes: number;
  readonly bytesMax: number;
  /** With less room than this, some values are refused. */
  readonly valueBytesMax: number;
  readonly leases: number;
  readonly leasesMax: number;
}

export function keyspaceLevel({ bytes, bytesMax, valueBytesMax, leases, leasesMax }: KeyspaceUse): Level {
  if (bytes + valueBytesMax > bytesMax || leases >= leasesMax) return "full";
  return levelOf(Math.max(bytes / bytesMax, leases / leasesMax));
}

/** None while there is enough room. */
export function keyspaceChecks(use: KeyspaceUse): readonly ReadinessCheck[] {
  const level = keyspaceLevel(use);
  if (level === "ok") return [];
  const { bytes, bytesMax, leases, leasesMax } = use;
  const isOfLeases = leases / leasesMax > bytes / bytesMax;
  const percent = Math.floor(100 * Math.max(leases / leasesMax, bytes / bytesMax));
  const taken = isOfLeases
    ? `leases and sessions of keys take ${percent} % of the ${leasesMax.toLocaleString("en-US")} that there may be`
    : `keys and configurations take ${percent} % of the ${bytesInWords(bytesMax)} that they may have`;
  const check = { name: "keys", ok: true };
  if (level === "low") return [{ ...check, code: "keys_low", detail: taken }];
  return [{ ...check, code: "keys_full", detail: `${taken}, so new ones are rejected` }];
}
