import type { Command } from "commander";
import { contextOf } from "../context.ts";
import { allNamespaces } from "../requests/registry.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";

export function define(command: Command): void {
  command.addOption(watchOption()).action(async (options: WatchOptions) => {
    const context = contextOf(command);
    await show(context, options, async () => {
      const namespaces = await allNamespaces(context.api);
      return {
        rows: namespaces,
        columns: [
          { title: "NAMESPACE", of: ({ name }) => name },
          { title: "SERVICES", of: ({ services }) => services },
          { title: "INSTANCES", of: ({ instances }) => instances },
        ],
        json: namespaces,
      };
    });
  });
}
