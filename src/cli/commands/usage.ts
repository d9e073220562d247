import type { Command } from "commander";
import type { LargestUsers } from "../../api/types.ts";
import { bytesInWords } from "../../base/lib/in-words.ts";
import { writeName } from "../../base/lib/written-names.ts";
import { contextOf } from "../context.ts";

export function define(command: Command): void {
  command.addHelpText("after", help).action(async () => {
    const { api, printTable } = contextOf(command);
    const usage = await api.get<LargestUsers>("/v1/usage");
    const { historyBytes } = usage;
    const rows: readonly Row[] = [
      ...usage.namespaces.map((one) => ({ kind: "namespace", ...one })),
      ...usage.tokens.map((one) => ({ kind: "token", ...one })),
      ...Object.entries(poolNames).flatMap(([pool, kind]) =>
        usage.pools[pool as keyof typeof poolNames].map(({ count, ...one }) => ({
          kind,
          keys: count,
          ...one,
        })),
      ),
      ...usage.services.map((one) => ({
        kind: "service",
        ...one,
        name: `${one.namespace}/${writeName(one.name)}`,
      })),
      ...usage.keys.map(({ store, prefix, ...one }) => ({ kind: store, name: `${prefix}*`, ...one })),
      ...(historyBytes > 0 ? [{ kind: "history", name: "*", bytes: historyBytes }] : []),
    ];
    printTable({
      rows,
      columns: [
        { title: "KIND", of: ({ kind }) => kind },
        { title: "NAME", of: ({ name }) => name, isName: true },
        { title: "INSTANCES", of: ({ instances }) => instances },
        { title: "KEYS", of: ({ keys }) => keys },
        { title: "SIZE", of: ({ bytes }) => bytesInWords(bytes) },
      ],
      json: usage,
    });
  });
}

const poolNames = {
  leases: "leases",
  deletedConfigurations: "deleted",
  emptyServices: "empty",
  retainedOverrides: "overrides",
  idempotencyResults: "results",
} as const;

interface Row {
  readonly kind: string;
  readonly name: string;
  readonly instances?: number;
  readonly keys?: number;
  readonly bytes: number;
}

const help = `
Lists the ten largest namespaces, tokens, services and prefixes of keys, and the history of all services. A size is about
the memory that they take.

Five more kinds are parts of a token's size, with their number under KEYS: its leases and sessions, its deleted
configurations, its empty services, its overrides of instances that are gone, and the results for its idempotency keys.`;
