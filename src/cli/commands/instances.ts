import { shownMetadata } from "../../base/lib/reserved.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import type { InstanceJson, Json } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { flagFor, isPermanent, remarkOn } from "../../api/diagnosis/service.ts";
import type { Command } from "commander";
import { readName, writeInstance, writeName } from "../../base/lib/written-names.ts";
import type { InstanceName } from "../../client/cluster/paths.ts";
import { collect } from "../arguments.ts";
import { contextOf, type Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { serviceAndId } from "../instances/instance-arguments.ts";
import { asText, note, type Column } from "../output/output.ts";
import { writeSplit } from "../../base/lib/traffic-split.ts";
import {
  existingInstance,
  instancesOf,
  knowsService,
  mustKnowService,
  namespaceNames,
} from "../requests/registry.ts";
import {
  instancesIn,
  isSelected,
  warningOnRest,
  type SelectionOptions,
  type Target,
} from "../instances/selection.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";
import { linkMarks } from "../../base/lib/link-marks.ts";
import { rollcall } from "../../base/lib/own-command.ts";

interface Options
  extends WatchOptions, Pick<SelectionOptions, "host" | "zone" | "version" | "allNamespaces"> {
  readonly status: string;
  readonly tag?: readonly string[];
}

export function define(command: Command): void {
  command
    .argument("[service]", "as SERVICE, or SERVICE/ID for one instance (default: all services)")
    .argument("[id]", "the instance's id, if given separately")
    .option("--host <host>", "only instances at this host")
    .option("--zone <zone>", "only instances in this zone")
    .option("--version <version>", "only instances of this version")
    .option("--tag <tag>", "only instances with this tag; may be repeated", collect)
    .option(
      "--status <status>",
      "only instances with this status: up, starting, draining, down; or any",
      "any",
    )
    .option("-A, --all-namespaces", "in every namespace")
    .addOption(watchOption())
    .addHelpText("after", help)
    .action(async (word: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      const { service, id } = await meaningOf(context, word, second);
      if (service === undefined) return showAll(context, service, options);
      if (id === undefined) return (options.allNamespaces ? showAll : showService)(context, service, options);
      const { watch: _watch, status, ...filters } = options;
      if (status !== "any" || Object.keys(filters).length > 0)
        command.error("error: name one instance, or give filters: not both");
      await showInstance(context, { namespace: context.namespace, service, id }, options);
    });
}

const help = `
  ${rollcall} instances web
  ${rollcall} instances --host 10.0.0.7 -A
  ${rollcall} instances web/a1`;

/** A service may be named `list` or `a/b`. If there is such a service, the word means that service. */
async function meaningOf(
  { api, namespace }: Context,
  word: string | undefined,
  second: string | undefined,
): Promise<{ readonly service?: string; readonly id?: string }> {
  if (word === undefined) return {};
  if (second !== undefined) return serviceAndId(word, second);
  const whole = { service: readName(word) };
  if (word !== "list" && !word.includes("/")) return whole;
  const isService = await knowsService(api, namespace, whole.service).catch((error: unknown) => {
    // The token does not cover the name, or no service can have it.
    const refusals: readonly number[] = [exitCodes.unauthorized, exitCodes.invalid];
    if (error instanceof CommandFailure && refusals.includes(error.exitCode)) return false;
    throw error;
  });
  if (!isService) return word === "list" ? {} : serviceAndId(word, undefined);
  if (word === "list") note(`These are the instances of the service "list". For all: ${rollcall} instances`);
  return whole;
}

function showService(context: Context, service: string, options: Options): Promise<void> {
  const { api, namespace } = context;
  const { status, tag } = options;
  return show(context, options, async () => {
    const found = await instancesOf(api, namespace, service, { status, tag });
    if (found.instances.length === 0) await mustKnowService(api, namespace, service);
    const list = { ...found, instances: found.instances.filter((one) => isSelected(one, options)) };
    return { rows: list.instances, columns, json: list, below: remark(list) };
  });
}

function showAll(context: Context, service: string | undefined, options: Options): Promise<void> {
  const { status, tag, allNamespaces } = options;
  const isEverywhere = allNamespaces === true;
  const passesFilter = (one: InstanceJson): boolean =>
    (status === "any" || status.split(",").includes(one.status)) && isSelected(one, { withTag: tag ?? [] });
  return show(context, options, async () => {
    const found = await instancesIn(context, service, isEverywhere, { status, tag });
    if (found.length === 0 && service !== undefined) await mustKnowAnywhere(context, service);
    const rows = found.filter(({ instance }) => isSelected(instance, options));
    return {
      rows,
      columns: isEverywhere ? columnsWithNamespace : columnsOfAll,
      json: { instances: rows.map(({ instance }) => instance) },
      warning: await warningOnRest(context, service, options, passesFilter),
    };
  });
}

async function mustKnowAnywhere({ api, namespace }: Context, service: string): Promise<void> {
  for (const one of await namespaceNames(api, namespace)) if (await knowsService(api, one, service)) return;
  throw new CommandFailure(exitCodes.notFound, `No namespace has a service ${writeName(service)}.`);
}

/** Prints the columns of `-o wide` one below the other, and then the checks. */
function showInstance(context: Context, name: InstanceName, options: WatchOptions): Promise<void> {
  const { api, style } = context;
  return show(context, options, async () => {
    const instance = await existingInstance(api, name);
    const { checks = [] } = instance;
    const target = { ...name, instance };
    const fields = columnsWithNamespace.filter(({ of }) => (of(target) ?? "") !== "");
    const checksText = asText({ rows: checks, columns: checkColumns, json: null }, style);
    return {
      rows: style.format === "name" ? fields.slice(0, 1) : fields,
      columns: [
        { title: "FIELD", of: ({ title }) => title.toLowerCase() },
        { title: "VALUE", of: ({ of }) => of(target), isName: true },
      ],
      json: { instance },
      below: checks.length === 0 ? "" : `\n${checksText}`,
    };
  });
}

const checkColumns: readonly Column<NonNullable<InstanceJson["checks"]>[number]>[] = [
  { title: "CHECK", of: ({ id, name }) => name ?? id },
  { title: "KIND", of: ({ kind }) => kind },
  { title: "TARGET", of: ({ target }) => target },
  { title: "STATUS", of: ({ status }) => status },
  { title: "SINCE", of: ({ since }) => `${timeInWords(Math.max(0, Date.now() - Date.parse(since)))} ago` },
  { title: "MEMBER", of: ({ member }) => member },
  { title: "OUTPUT", of: ({ output }) => output },
];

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
  // Last, because scripts count the columns.
  { title: "PROTOCOL", of: ({ protocol = "native" }) => protocol },
];

const columnsOfAll: readonly Column<Target>[] = [
  { title: "INSTANCE", of: writeInstance },
  ...columns.slice(1).map((column) => ({ ...column, of: ({ instance }: Target) => column.of(instance) })),
];

/** PROTOCOL stays the last column. */
const columnsWithNamespace = columnsOfAll.toSpliced(-1, 0, {
  title: "NAMESPACE",
  of: ({ namespace }) => namespace,
});

/** Only for people: a program would take this line for an instance. */
function remark({
  namespace,
  service,
  protected: isProtected,
  trafficSplit,
  instances,
}: Json<"discovered">): string {
  if (!process.stdout.isTTY) return "";
  if (instances.length === 0)
    return `${writeName(service)} has no such instance now. What happened to them: ${rollcall} history ${writeName(service)}`;
  const remarks = [];
  if (instances.some(({ held }) => held))
    remarks.push(
      `Held instances are overdue, and stay listed because they may still be alive. If they are dead: ${rollcall} holds release ${writeName(service)}${flagFor(namespace)}`,
    );
  else if (isProtected)
    remarks.push(
      `${writeName(service)} is protected: some of its instances are overdue, and are kept for now. ${rollcall} doctor says more.`,
    );
  if (trafficSplit !== undefined)
    remarks.push(
      `The calls are split by version: ${writeSplit(Object.entries(trafficSplit))}. To see the current shares: ${rollcall} split ${writeName(service)}`,
    );
  return remarks.join("\n");
}
