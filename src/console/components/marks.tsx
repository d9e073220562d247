/** The signs for the state of services, instances and members: a shape and a colour, always beside the word. */

import { failingOf } from "../../api/diagnosis/service.ts";
import type { InstanceJson } from "../../api/types.ts";
import type { Counts, Service } from "../registry.ts";

const shapes = {
  up: <circle cx="6" cy="6" r="4.5" />,
  starting: (
    <>
      <circle cx="6" cy="6" r="4.25" class="line" />
      <circle cx="6" cy="6" r="1.75" />
    </>
  ),
  draining: (
    <>
      <circle cx="6" cy="6" r="4.25" class="line" />
      <path d="M6 1.75a4.25 4.25 0 0 1 0 8.5z" />
    </>
  ),
  paused: <path d="M2.5 2h2.5v8H2.5zM7 2h2.5v8H7z" />,
  suspect: <path d="M6 1.2 11.4 10.8H.6z" />,
  gone: <path d="M2.5 2.5l7 7m0-7l-7 7" class="line thick" />,
  empty: <circle cx="6" cy="6" r="4.25" class="line dashed" />,
} as const;

export type Sign = keyof typeof shapes;

export function Mark({ sign }: { readonly sign: Sign }) {
  return (
    <svg class={`mark ${sign}`} viewBox="0 0 12 12" aria-hidden="true">
      {shapes[sign]}
    </svg>
  );
}

export interface State {
  readonly sign: Sign;
  readonly word: string;
}

export function stateOfInstance({ status, suspect, held, override }: InstanceJson): State {
  if (held !== undefined) return { sign: "suspect", word: "held" };
  if (suspect === true) return { sign: "suspect", word: "suspect" };
  if (override?.status === "down") return { sign: "paused", word: "out of service" };
  if (status === "down") return { sign: "gone", word: "down" };
  return { sign: status, word: status };
}

export function stateOfService({ health, counts, isProtected, lastInstance }: Service): State {
  const { total, up } = counts;
  const word = `${up} of ${total} up`;
  switch (health) {
    case "none":
      return {
        sign: "gone",
        word: total === 0 ? (lastInstance?.disconnected === true ? "disconnected" : "all expired") : word,
      };
    case "failing":
      return { sign: "gone", word };
    case "degraded":
    case "suspect":
      return { sign: "suspect", word: isProtected ? "protected" : word };
    case "partial":
      return { sign: "draining", word };
    case "up":
      return { sign: "up", word: total === 1 ? "up" : `all ${total} up` };
    case "empty":
      return { sign: "empty", word: "no instances" };
  }
}

/** Unlike a service, a machine or a version is fine without any instance that is up, if somebody has drained it. */
export function stateOfGroup(counts: Counts): State {
  const { total, up, draining, suspect } = counts;
  const failing = failingOf(counts);
  const word = `${up} of ${total} up`;
  if (failing > 0 || suspect > 0) return { sign: failing > 0 && failing >= up ? "gone" : "suspect", word };
  if (up < total) return { sign: "draining", word: draining === total ? "drained" : word };
  return { sign: "up", word: total === 1 ? "up" : `all ${total} up` };
}
