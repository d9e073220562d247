/** A service or a machine in a list: its state, and how many of its instances are in each state. */

import { failingOf } from "../../api/diagnosis/service.ts";
import { Mark, type State } from "./marks.tsx";
import type { Counts } from "../registry.ts";

export function SummaryRow(props: {
  readonly href: string;
  readonly name: string;
  readonly state: State;
  readonly counts: Counts;
  /** Its versions or zones. */
  readonly labels: readonly string[];
  readonly remark?: string | undefined;
}) {
  const { href, name, state, counts, labels, remark } = props;
  const numbers = remarksOn(counts);
  return (
    <a class="summary" href={href}>
      <Mark sign={state.sign} />
      <span class="name">{name}</span>
      <span class="remark">
        {remark}
        {remark && numbers && ", "}
        <span>{numbers}</span>
      </span>
      <Labels names={labels} />
      <Bar counts={counts} />
      <span class="word">{state.word}</span>
    </a>
  );
}

/** Two names at most, and how many more there are. Lines break between the names. */
function Labels({ names }: { readonly names: readonly string[] }) {
  const [first, second] = names;
  return (
    <span class="labels">
      <span>{second === undefined ? first : `${first},`}</span>{" "}
      <span>{names.length > 2 ? `${second} +${names.length - 2}` : second}</span>
    </span>
  );
}

export function remarksOn(counts: Counts): string {
  const { suspect, starting, draining, outOfService } = counts;
  const held = counts.held?.instances ?? 0;
  const numbers = {
    down: failingOf(counts),
    held,
    suspect: suspect - held,
    starting,
    draining,
    "out of service": outOfService,
  };
  const remarks = Object.entries(numbers).filter(([, number]) => number > 0);
  return remarks.map(([word, number]) => `${number} ${word}`).join(", ");
}

/** The share of each state. The words beside it say the same. */
export function Bar({ counts }: { readonly counts: Counts }) {
  const { up, suspect, starting, draining, outOfService: paused } = counts;
  const parts = { up: up - suspect, suspect, starting, draining, down: failingOf(counts), paused };
  return (
    <span class="bar" aria-hidden="true">
      {Object.entries(parts).map(([state, number]) =>
        number > 0 ? <i key={state} class={state} style={{ flexGrow: number }} /> : null,
      )}
    </span>
  );
}
