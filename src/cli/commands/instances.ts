import { shownMetadata } from "../../base/lib/reserved.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { InstanceJson, Json } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { isPermanent, remarkOn } from "../../api/diagnosis/service.ts";
import type { Command } from "commander";
import { readName, writeInstance, writeName } from "../../base/lib/written-names.ts";
import { collect } from "../arguments.ts";
import { contextOf, type Context } from "../context.ts";
import type { Column } from "../output.ts";
import { writeSplit } from "../../base/lib/traffic-split.ts";
import { instancesOf, mustKnowService } from "../registry.ts";
import type { Target } from "../selection.ts";
import { show, watchOption, type WatchOptions } from "../show.ts";
import { linkMarks } from "../../base/lib/link-marks.ts";
import { rollcall } from "../../base/lib/own-command.ts";

interface Options extends WatchOptions {
  readonly allNamespaces?: true;
  readonly status: string;
  readonly tag?: readonly string[];
}

export function define(command: Command): void {
  command
    .argument("[service]", "default: all services", readName)
    .option(
      "--status <status>",
      "only instances with this status: up, starting, draining, down; or any",
      "any",
    )
    .option("--tag <tag>", "only instances with this tag; may be repeated", collect)
    .option("-A, --all-namespaces", "of every namespace, if no service is given")
    .addOption(watchOption())
    .action(async (service: string | undefined, options: Options) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      const { status, tag } = options;
      if (service === undefined) return showAll(context, options);
      await show(context, options, async () => {
        const list = await instancesOf(api, namespace, service, { status, tag });
        const { instances } = list;
        if (instances.length === 0) await mustKnowService(api, namespace, service);
        return { rows: instances, columns, json: list, below: remark(list) };
      });
    });
}

async function showAll(context: Context, options: Options): Promise<void> {
  const { instancesIn } = await import("../selection.ts");
  const { status, tag, allNamespaces } = options;
  const isEverywhere = allNamespaces === true;
  await show(context, options, async () => {
    const rows = await instancesIn(context, undefined, isEverywhere, { status, tag });
    const instances = rows.map(({ instance }) => instance);
    return {
      rows,
      columns: isEverywhere ? [...columnsOfAll, namespaceColumn] : columnsOfAll,
      json: { instances },
    };
  });
}

const columns: readonly Column<InstanceJson>[] = [
  { title: "INSTANCE", of: ({ id }) => writeName(id) },
  { title: "ADDRESS", of: hostAndPort },
  { title: "STATUS", of: ({ status, suspect }) => (suspect === true ? `${status}, suspect` : status) },
  { title: "WEIGHT", of: ({ weight }) => weight },
  { title: "VERSION", of: ({ version }) => version },
  { title: "ZONE", of: ({ zone }) => zone },
  { title: "TAGS", of: ({ tags }) => tags.join(",") },
  {
    title: "REMARK",
    of: (instance) => {
      const link = instance.metadata[linkMarks.origin];
      return [remarkOn(instance), link && `copied by the link ${link}`].filter(Boolean).join("; ");
    },
  },
  {
    title: "METADATA",
    of: ({ metadata }) =>
      shownMetadata(metadata)
        .map((pair) => pair.join("="))
        .join(","),
    isWide: true,
  },
  {
    title: "TTL",
    of: (instance) =>
      instance.heartbeats === false
        ? "none"
        : isPermanent(instance)
          ? "permanent"
          : timeInWords(instance.ttlMs),
    isWide: true,
  },
  {
    title: "REGISTERED",
    of: ({ registeredAt }) => `${timeInWords(Date.now() - Date.parse(registeredAt))} ago`,
    isWide: true,
  },
  { title: "REVISION", of: ({ revision }) => revision, isWide: true },
];

const columnsOfAll: readonly Column<Target>[] = [
  { title: "INSTANCE", of: writeInstance },
  ...columns.slice(1).map((column) => ({ ...column, of: ({ instance }: Target) => column.of(instance) })),
];

const namespaceColumn: Column<Target> = { title: "NAMESPACE", of: ({ namespace }) => namespace };

/** Only for people: a program would take this line for an instance. */
function remark({ service, protected: isProtected, trafficSplit, instances }: Json<"discovered">): string {
  if (!process.stdout.isTTY) return "";
  if (instances.length === 0)
    return `${writeName(service)} has no such instance now. What happened to them: ${rollcall} history ${writeName(service)}`;
  const remarks = [];
  if (isProtected)
    remarks.push(
      `${writeName(service)} is under mass-expiry protection: many instances stopped renewing at once, so they are kept for now. ${rollcall} doctor says more.`,
    );
  if (trafficSplit !== undefined)
    remarks.push(
      `The calls are split by version: ${writeSplit(Object.entries(trafficSplit))}. To see the current shares: ${rollcall} split ${writeName(service)}`,
    );
  return remarks.join("\n");
}
