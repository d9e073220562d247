/** What the user must see before an action: the instances that it changes, its dangers, and changes by others. */

import type { ComponentChildren } from "preact";
import type { InstanceJson } from "../../api/types.ts";
import { counted } from "../../base/lib/in-words.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { Mark, stateOfInstance } from "../components/marks.tsx";
import { compareNames } from "../order.ts";
import type { WatchedRegistry } from "../registry.ts";
import type { Action } from "./action.ts";

const namedMax = 10;
const instancesNamedMax = 100;

export function firstOf(names: readonly string[], max = namedMax): string {
  return names.slice(0, max).join(", ") + (names.length > max ? `, and ${names.length - max} more` : "");
}

export function Warning({ children }: { readonly children: ComponentChildren }) {
  return (
    <div class="problem">
      <Mark sign="suspect" />
      <div>{children}</div>
    </div>
  );
}

/** By their state, and the smallest group first, so that one with a reason of its own stands out among thousands. */
export function NamedInstances({ instances }: { readonly instances: readonly InstanceJson[] }) {
  const groups = Map.groupBy(instances, (one) =>
    one.status === "draining" ? (one.statusReason ?? one.status) : stateOfInstance(one).word,
  );
  return (
    <ul class="named" aria-label="Instances of this action">
      {[...groups]
        .toSorted(([, left], [, right]) => left.length - right.length)
        .map(([state, group]) => (
          <li key={state}>
            <strong>{state}</strong>
            <span class="quiet">
              {firstOf(group.map(writeInstance).toSorted(compareNames), instancesNamedMax)}
            </span>
          </li>
        ))}
    </ul>
  );
}

/** Warns of the services that have an instance that is up among these, and none elsewhere. */
export function LastInstances(props: {
  readonly registry: WatchedRegistry;
  readonly instances: readonly InstanceJson[];
}) {
  const { registry, instances } = props;
  const up = instances.filter(({ status }) => status === "up");
  const names = [...Map.groupBy(up, ({ service }) => service)]
    .filter(([name, here]) => registry.services.get(name)?.counts.up === here.length)
    .map(([name]) => name)
    .toSorted();
  if (names.length === 0) return null;
  return (
    <Warning>
      <p>
        {counted(names.length, "service")} will have no instance that is up: {firstOf(names)}.
      </p>
    </Warning>
  );
}

export interface Change {
  readonly name: string;
  readonly before: string;
  readonly now: string;
}

/** What the action would replace now, and did not when the dialog opened. What has ended meanwhile cannot be lost. */
export function changesSince(
  opened: Action | undefined,
  { replaces = new Map() }: Action,
): readonly Change[] {
  return [...replaces]
    .filter(([name, now]) => opened?.replaces?.get(name) !== now)
    .map(([name, now]) => ({ name, before: opened?.replaces?.get(name) ?? "none", now }));
}

export function Changes({ changes }: { readonly changes: readonly Change[] }) {
  if (changes.length === 0) return null;
  return (
    <Warning>
      <p>This has changed since you opened the dialog.</p>
      <ul class="named" aria-label="Changes">
        {changes.slice(0, namedMax).map(({ name, before, now }) => (
          <li key={name}>
            <strong>{name}</strong>
            <span>Before: {before}</span>
            <span>Now: {now}</span>
          </li>
        ))}
      </ul>
      {changes.length > namedMax && <p>And {changes.length - namedMax} more.</p>}
    </Warning>
  );
}
