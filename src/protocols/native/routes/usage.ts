/** Storage usage: the largest namespaces, tokens, services and prefixes of keys. */

import type { Json, LargestUsers } from "../../../api/types.ts";
import { usage } from "../../../api/schemas.ts";
import { isUserKey, shownKey } from "../../../state/keyspace/user-keys.ts";
import { compareText } from "../../../base/lib/names.ts";
import { forEachInSteps, type Steps } from "../../../base/lib/steps.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import type { MachineView } from "../../../state/machine/view.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { read, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";

const listedMax = 10;

const keysPerStep = 1_000;

export const getUsage: Endpoint = read({
  id: "getUsage",
  policy: policies.readCluster,
  path: "/v1/usage",
  summary: `Storage use: the ${listedMax} largest namespaces, tokens, services and prefixes of keys.`,
  responses: [{ status: 200, description: "Each list has the largest first.", schema: usage }],
  handle: async ({ caller }) => json(200, await inTurns(usageIn(caller.view), caller)),
});

function* usageIn(view: MachineView): Steps<Json<"usage">> {
  return {
    instanceBytes: view.usage.instanceBytes,
    keyBytes: view.keyBytes,
    historyBytes: view.usage.historyBytes,
    namespaces: yield* largest(view.usage.accounts("namespace")),
    tokens: yield* largest(view.usage.accounts("token")),
    pools: {
      leases: yield* largest(view.usage.shares("leases")),
      deletedConfigurations: yield* largest(view.usage.shares("deletedConfigurations")),
      emptyServices: yield* largest(view.usage.shares("emptyServices")),
      retainedOverrides: yield* largest(view.usage.shares("retainedOverrides")),
      idempotencyResults: yield* largest(view.usage.shares("idempotencyResults")),
    },
    services: yield* largest(view.serviceSizes()),
    keys: yield* largest(yield* keyPrefixes(view)),
  };
}

interface Sized {
  readonly bytes: number;
  readonly namespace?: string;
  readonly name?: string;
  readonly store?: string;
  readonly prefix?: string;
}

/** Equal sizes are in order of name, because members hold their items in different orders. */
function bySize(left: Sized, right: Sized): number {
  return (
    right.bytes - left.bytes ||
    compareText(left.namespace ?? left.store ?? "", right.namespace ?? right.store ?? "") ||
    compareText(left.name ?? left.prefix ?? "", right.name ?? right.prefix ?? "")
  );
}

export function* largest<Item extends Sized>(items: Iterable<Item>): Steps<Item[]> {
  let found: Item[] = [];
  yield* forEachInSteps(items, (item) => {
    const last = found[listedMax - 1];
    if (item.bytes > 0 && (last === undefined || bySize(item, last) < 0))
      found = [...found, { ...item }].sort(bySize).slice(0, listedMax);
  });
  return found;
}

function* keyPrefixes(registry: MachineView): Steps<Iterable<LargestUsers["keys"][number]>> {
  const groups = new Map<string, { store: string; prefix: string; keys: number; bytes: number }>();
  for (const page of registry.keySizes(keysPerStep)) {
    for (const key of page.filter(({ name }) => isUserKey(name))) {
      const { store, path } = shownKey(key.name);
      const prefix = path.slice(0, path.indexOf("/", 1) + 1).slice(0, 256);
      const group = groups.getOrInsertComputed(`${store} ${prefix}`, () => ({
        store,
        prefix,
        keys: 0,
        bytes: 0,
      }));
      group.keys += 1;
      group.bytes += key.bytes;
    }
    yield;
  }
  return groups.values();
}
