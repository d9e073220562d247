/** The health checks of one instance: what each tests, its result, since when, and which member saw it. */

import type { CheckState } from "../../api/types.ts";
import { checkInWords, checkName } from "../../api/diagnosis/checks.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { Mark, type Sign } from "../components/marks.tsx";

export function Checks({ checks }: { readonly checks: readonly CheckState[] }) {
  if (checks.length === 0) return null;
  return (
    <ul class="checks plain" aria-label="Health checks">
      {checks.map((check) => (
        <li key={check.id}>
          <Mark sign={signOf(check)} />
          <span>
            <strong>{checkName(check)}</strong> {checkInWords(check, Date.now())}
            <small class="quiet">{definitionInWords(check)}</small>
          </span>
        </li>
      ))}
    </ul>
  );
}

/** For the column of leases, where an instance has none. */
export function checksInShort(checks: readonly CheckState[]): string {
  return checks.length === 0 ? "none" : `none; ${counted(checks.length, "check")}`;
}

function signOf({ status, member, held }: CheckState): Sign {
  if (held === true || status === "warning") return "suspect";
  if (status === "passing") return "up";
  return member === undefined ? "starting" : "gone";
}

function definitionInWords({ target, intervalMs, ttlMs }: CheckState): string {
  if (intervalMs !== undefined) return `${target}, every ${timeInWords(intervalMs)}`;
  return ttlMs === undefined
    ? "reported by another program"
    : `reported by the instance, TTL ${timeInWords(ttlMs)}`;
}
