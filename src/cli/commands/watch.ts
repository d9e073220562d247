import { toTheSecond } from "../../base/lib/in-words.ts";
import type { InstanceJson } from "../../api/types.ts";
import { namedNamespace } from "../../client/cluster/paths.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { remarkOn } from "../../api/diagnosis/service.ts";
import type { Command } from "commander";
import { readName, writeInstance, writeName } from "../../base/lib/written-names.ts";
import type { Instance, WatchEvent } from "../../client/registry.ts";
import { collect, wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { openRegistry } from "../instances/keep-registered.ts";
import { asJson, asText, print, type Column } from "../output/output.ts";

interface Options {
  readonly prefix?: readonly string[];
  readonly after?: number;
}

export function define(command: Command): void {
  command
    .argument("[services...]", "default: all services")
    .option("--prefix <text>", "also services whose names begin with this; may be repeated", collect)
    .option(
      "--after <revision>",
      "replays the changes after this revision, instead of the current list",
      wholeNumber,
    )
    .action(async (names: readonly string[], { prefix: prefixes, after: afterRevision }: Options) => {
      const context = contextOf(command);
      const { namespace, isJson } = context;
      const { format } = context.style;
      let { hasHeadings } = context.style;
      const services = names.map(readName);
      const query = { namespace: namedNamespace(namespace), services, prefixes, afterRevision };
      for await (const event of openRegistry(context).watch(query)) {
        if (event.type === "sync") continue;
        if (isJson) print(asJson(event, 0));
        else {
          const rows = changesIn(event);
          print(asText({ rows, columns, json: event }, { format, isTerminal: false, hasHeadings }));
          // The columns of all events are one table.
          hasHeadings &&= rows.length === 0;
        }
      }
    });
}

interface Change {
  readonly what: string;
  readonly name: string;
  readonly instance?: Instance;
}

function changesIn(event: Exclude<WatchEvent, { type: "sync" }>): readonly Change[] {
  switch (event.type) {
    case "snapshot":
      return Object.values(event.services)
        .flat()
        .map((instance) => changeOf("listed", instance));
    case "put": {
      // The first revision of a registration is its incarnation.
      const isNew = event.instance.incarnation === event.instance.revision;
      return [changeOf(isNew ? "registered" : "changed", event.instance)];
    }
    case "delete":
      return [{ what: event.reason, name: writeInstance(event) }];
    case "service":
      return [{ what: event.protected ? "protected" : "unprotected", name: writeName(event.service) }];
  }
}

function changeOf(what: string, instance: Instance): Change {
  return { what, name: writeInstance(instance), instance };
}

/** Each line is printed as it arrives, so the columns have fixed widths. */
const columns: readonly Column<Change>[] = [
  { title: "TIME", of: () => toTheSecond(new Date().toISOString()) },
  { title: "EVENT", of: ({ what }) => what.padEnd("deregistered".length) },
  { title: "INSTANCE", of: ({ name }) => name, isName: true },
  { title: "ADDRESS", of: ({ instance }) => instance && hostAndPort(instance) },
  { title: "STATUS", of: ({ instance }) => instance?.status },
  // The client passes on every field that the member sent, but its types leave out the override.
  { title: "REMARK", of: ({ instance }) => instance && remarkOn(instance as InstanceJson) },
];
