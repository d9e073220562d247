/** Names the largest users in the verdicts about memory and keys. `/readyz` needs no token, so its checks cannot. */

import type { LargestUsers } from "../types.ts";
import { bytesInWords, counted } from "../../base/lib/in-words.ts";
import type { Code, Verdict } from "./verdict.ts";

const ofKeys: readonly Code[] = ["keys_low", "keys_full"];
const ofMemory: readonly Code[] = ["memory_low", "memory_full"];
const namedMax = 3;

export function isAboutRoom({ code }: Verdict): boolean {
  return ofKeys.includes(code) || ofMemory.includes(code);
}

export function withLargestUsers(verdict: Verdict, usage: LargestUsers): Verdict {
  if (!isAboutRoom(verdict)) return verdict;
  const { services, keys, tokens, historyBytes } = usage;
  const isOfMemory = ofMemory.includes(verdict.code);
  const users = [
    ...keys.map(({ store, prefix, keys: count, bytes }) => ({
      bytes,
      what: `${counted(count, `${store} key`)}${prefix === "" ? "" : ` under ${prefix}`}`,
    })),
    ...(isOfMemory ? services : []).map(({ namespace, name, instances, bytes }) => ({
      bytes,
      what: `${counted(instances, "instance")} of ${name} in namespace ${namespace}`,
    })),
    ...(isOfMemory && historyBytes > 0 ? [{ bytes: historyBytes, what: "the history of all services" }] : []),
  ];
  const named = users
    .toSorted((left, right) => right.bytes - left.bytes)
    .slice(0, namedMax)
    .map(({ what, bytes }) => `${what} (${bytesInWords(bytes)})`);
  const [token] = tokens;
  const by =
    token === undefined ? "" : ` The token ${token.name} has stored most (${bytesInWords(token.bytes)}).`;
  const largest = named.length === 0 ? "" : ` The largest users: ${named.join(", ")}.`;
  return { ...verdict, problem: verdict.problem + largest + by + mostLeases(usage) };
}

function mostLeases({ pools }: LargestUsers): string {
  const [most] = pools.leases.toSorted((left, right) => right.count - left.count);
  if (most === undefined) return "";
  return ` The token ${most.name} holds most leases and sessions (${most.count.toLocaleString("en-US")}).`;
}
