/**
 * The time that lists carry as `lastRefTime`. Clients drop a list whose time is not later than that of their last one,
 * which may come from another member, from before a restart, or from a real Nacos. So this time is never behind the
 * wall clock and never goes back: it is cluster time plus a replicated offset that only grows.
 */

import { z } from "zod";
import { nacosKeyName } from "../../keyspace/configuration-keys.ts";
import type { RegistryMember } from "../../replica/registry-member.ts";
import { changeKeys, ownWriter } from "./change-keys.ts";
import { putRecord, recordIn } from "./records.ts";

const keyName = nacosKeyName(".clock");
const clock = z.object({ offsetMs: z.number() });

/** The offset runs this far ahead of the wall clock, so that drift rarely causes a write. */
const aheadMs = 5_000;
const raiseEveryMsMin = 5_000;

const raisedAtMs = new WeakMap<RegistryMember, number>();

/** Milliseconds since 1970, or later. */
export function listTime(member: RegistryMember): number {
  const replicated = Math.floor(member.clusterNow()) + offsetOf(member);
  const wall = Date.now();
  if (replicated >= wall) return replicated;
  if (performance.now() - (raisedAtMs.get(member) ?? -Infinity) >= raiseEveryMsMin) {
    raisedAtMs.set(member, performance.now());
    // A later list tries again.
    raise(member).catch(() => {});
  }
  return wall;
}

function offsetOf({ registry }: RegistryMember): number {
  return recordIn(clock, registry.key(keyName))?.offsetMs ?? 0;
}

function raise(member: RegistryMember): Promise<null> {
  return changeKeys(ownWriter(member), [keyName], () => {
    const offsetMs = Math.ceil(Date.now() - member.clusterNow());
    const isBehind = offsetMs > offsetOf(member);
    return {
      operations: isBehind ? [putRecord(keyName, { offsetMs: offsetMs + aheadMs })] : [],
      result: null,
    };
  });
}
