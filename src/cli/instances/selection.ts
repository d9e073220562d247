/**
 * Changes all instances of a host, a zone, a version or a tag: shows which they are and what that means for their
 * services, asks, and then changes one after the other as the command does with a single instance.
 */

import type { Command } from "commander";
import { inParallel } from "../../client/lib/in-parallel.ts";
import type { InstanceJson, ServiceJson } from "../../api/types.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { hostAndPort, withoutBrackets } from "../../base/lib/host-and-port.ts";
import { counted } from "../../base/lib/in-words.ts";
import { compareText } from "../../base/lib/names.ts";
import { remarkOn } from "../../api/diagnosis/service.ts";
import { readName, writeInstance, writeName } from "../../base/lib/written-names.ts";
import { collect } from "../arguments.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { changeEach, mustAgree, mustHaveWorked, parallelMax } from "./many.ts";
import { ownRights } from "../requests/examine.ts";
import { findInOthers, warningOnOthers } from "./other-namespaces.ts";
import { asText, forPeople, note, type Column } from "../output/output.ts";
import { instancesOf, knowsService, namespaceNames, servicesIn } from "../requests/registry.ts";

export interface SelectionOptions {
  readonly host?: string;
  readonly zone?: string;
  readonly version?: string;
  readonly withTag?: readonly string[];
  /** Every instance of the service that is named. Only `deregister` has this option. */
  readonly all?: true;
  readonly allNamespaces?: true;
  readonly yes?: true;
}

/** An instance with its full name. */
export interface Target {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  readonly instance: InstanceJson;
}

export interface Change<Result extends object> {
  /** What happens to them, as in "3 instances will be drained". */
  readonly done: string;
  /** Whether the request is sent for this instance. */
  readonly concerns: (instance: InstanceJson) => boolean;
  /** Whether clients stop using the instances. */
  readonly takesOut: boolean;
  /** Rejects with a CommandFailure. */
  readonly make: (target: Target) => Promise<Result>;
  /** Waits until the change is in effect. It may update the results. */
  readonly settle?: () => Promise<Settled>;
}

interface Settled {
  /** What is still missing, in sentences. Such a command has not worked. */
  readonly missing: readonly string[];
  readonly isKnownToAll: boolean;
}

const targetsShown = 1_000;

export function addSelectionOptions(command: Command): Command {
  // The --tag of `override` is what an instance gets.
  const hasTag = command.options.some(({ long }) => long === "--tag");
  return command
    .optionsGroup("Many instances at once (lists them and asks for confirmation):")
    .option("--host <host>", "all instances at this host")
    .option("--zone <zone>", "all instances in this zone")
    .option("--version <version>", "all instances of this version")
    .option(
      hasTag ? "--with-tag <tag>" : "--tag, --with-tag <tag>",
      "all instances with this tag; may be repeated",
      collect,
    )
    .option("-A, --all-namespaces", "in every namespace")
    .option("-y, --yes", "does not ask for confirmation")
    .hook("preAction", () => {
      const options = command.opts<SelectionOptions>();
      if (options.allNamespaces === true && !selects(options))
        command.error(
          "error: --all-namespaces is for many instances. For one instance, give its --namespace",
        );
    });
}

export function selects(options: SelectionOptions): boolean {
  return options.all === true || hasFilter(options);
}

function hasFilter({ host, zone, version, withTag }: SelectionOptions): boolean {
  return (host ?? zone ?? version ?? withTag) !== undefined;
}

/**
 * `operands`: nothing, or the service to which the change is limited. Throws a CommandFailure if no instance matches,
 * or if one could not be changed.
 */
export async function changeSelected<Result extends object>(
  context: Context,
  [service, id]: readonly (string | undefined)[],
  options: SelectionOptions,
  change: Change<Result>,
): Promise<void> {
  if (id !== undefined || service?.includes("/") === true)
    throw new CommandFailure(
      exitCodes.usage,
      "Name one instance, or a host, a zone, a version or a tag: not both.",
    );
  if (options.all === true && service === undefined)
    throw new CommandFailure(exitCodes.usage, "--all needs the name of a service.");
  const onlyService = service === undefined ? undefined : readName(service);
  // An old list could show a state that no longer holds, or lack an instance.
  const fresh = { status: "any", consistency: "linearizable" } as const;
  const all = await instancesIn(context, onlyService, options.allNamespaces === true, fresh);
  const selected = all.filter(({ instance }) => isSelected(instance, options));
  const targets = selected.filter(({ instance }) => change.concerns(instance));
  // A service is in one namespace. Hosts, zones, versions and tags span namespaces and teams.
  if (onlyService === undefined && !context.isNamespaceTyped) await mustCoverAll(context, options);
  // A name that matches nothing may be misspelt. A service that is known and empty is not.
  const isEmptied = async (): Promise<boolean> =>
    !hasFilter(options) && knowsService(context.api, context.namespace, onlyService!);
  if (selected.length === 0 && !(await isEmptied()))
    throw new CommandFailure(
      exitCodes.notFound,
      `There is no instance ${inWords(options)} to be ${change.done}.${whatThereIs(all, options)}`,
    );
  if (targets.length > 0) {
    const columns = columnsFor(options, change.takesOut ? leftWithout(all, targets) : new Set());
    const scope = options.allNamespaces === true ? "all namespaces" : `namespace ${context.namespace}`;
    note(`In ${scope}, ${counted(targets.length, "instance")} ${inWords(options)} will be ${change.done}:`);
    note(asText({ rows: targets.slice(0, targetsShown), columns, json: null }, forPeople));
    if (targets.length > targetsShown) note(`And ${targets.length - targetsShown} more.`);
    if (options.yes !== true) await mustAgree();
  }

  const outcomes = await changeEach(targets, change.make);
  const settled = await change.settle?.();
  const results = outcomes.map(({ item: { namespace, service, id }, result, failure }) => {
    const name = { namespace, service, id };
    return failure === undefined
      ? { ...name, ok: true, ...result }
      : { ...name, ok: false, detail: failure.message };
  });
  const names = outcomes.flatMap(({ item, failure }) => (failure === undefined ? [writeInstance(item)] : []));
  const statuses = [...new Set(selected.map(({ instance }) => instance.status))].join(" or ");
  const sentence =
    targets.length > 0
      ? `${names.length} of ${counted(targets.length, "instance")} ${inWords(options)} ${change.done}.`
      : `No instance ${inWords(options)} needs to be ${change.done}.${statuses && ` The matching instances are ${statuses}.`}`;
  context.printDone(sentence, { results }, names);
  mustHaveWorked([
    ...outcomes.flatMap(({ failure }) => failure ?? []),
    ...(settled?.missing ?? []).map((text) => new CommandFailure(exitCodes.failed, text)),
  ]);
  if (settled?.isKnownToAll === true) note("All consumers know.");
}

/** Throws a CommandFailure if an instance that the command would not see may match too. */
async function mustCoverAll(context: Context, options: SelectionOptions): Promise<void> {
  const { api, namespace } = context;
  if (await isTokenLimited(api))
    throw new CommandFailure(
      exitCodes.unauthorized,
      `Nothing was changed. Your token may not read all services, so other instances may match too. To cover only those that it may read, name their service, or one namespace with --namespace.`,
    );
  if (options.allNamespaces === true) return;
  const find = (namespaces: readonly string[]) => matchesIn(api, namespaces, undefined, options, () => true);
  const others = await findInOthers(context, "matching instance", find);
  if (others !== "")
    throw new CommandFailure(
      exitCodes.usage,
      `Nothing was changed. To cover only the namespace ${namespace}, add --namespace ${namespace}. ${others}`,
    );
}

async function isTokenLimited(api: Context["api"]): Promise<boolean> {
  const grants = (await ownRights(api))?.grants;
  return grants !== undefined && grants.read?.includes("services") !== true;
}

async function matchesIn(
  api: Context["api"],
  namespaces: readonly string[],
  onlyService: string | undefined,
  options: SelectionOptions,
  concerns: (instance: InstanceJson) => boolean,
) {
  const services = (await servicesIn(api, namespaces)).filter(({ name }) => name === (onlyService ?? name));
  return (await targetsOf(api, services))
    .filter(({ instance }) => isSelected(instance, options) && concerns(instance))
    .map((one) => ({ namespace: one.namespace, name: `${writeInstance(one)} (${one.instance.status})` }));
}

/** For a list. Empty if the selection has covered all instances that match. */
export async function warningOnRest(
  context: Context,
  onlyService: string | undefined,
  options: SelectionOptions,
  concerns: (instance: InstanceJson) => boolean,
): Promise<string> {
  if (!hasFilter(options)) return "";
  const { api } = context;
  const find = (namespaces: readonly string[]) => matchesIn(api, namespaces, onlyService, options, concerns);
  const ofOthers =
    options.allNamespaces === true ? "" : await warningOnOthers(context, "matching instance", find);
  const isLimited = onlyService === undefined && (await isTokenLimited(api));
  const ofToken = isLimited ? "warning: this covers only the services that your token may read." : "";
  return `${ofOthers}\n${ofToken}`.trim();
}

/** `filter`: as for discovery; all instances if it is not given. */
export async function instancesIn(
  { api, namespace }: Context,
  onlyService: string | undefined,
  isEverywhere: boolean,
  filter?: Parameters<typeof instancesOf>[3],
): Promise<readonly Target[]> {
  const namespaces = isEverywhere ? await namespaceNames(api, namespace) : [namespace];
  const services: readonly Pick<ServiceJson, "namespace" | "name">[] =
    onlyService === undefined
      ? await servicesIn(api, namespaces)
      : namespaces.map((one) => ({ namespace: one, name: onlyService }));
  return targetsOf(api, services, filter);
}

async function targetsOf(
  api: Context["api"],
  services: readonly Pick<ServiceJson, "namespace" | "name">[],
  filter?: Parameters<typeof instancesOf>[3],
): Promise<readonly Target[]> {
  const found = await inParallel(
    services,
    async ({ namespace: where, name: service }) => {
      const { instances } = await instancesOf(api, where, service, filter);
      return instances.map((instance) => ({ namespace: where, service, id: instance.id, instance }));
    },
    parallelMax,
  );
  return found.flat();
}

export function isSelected(
  instance: InstanceJson,
  { host, zone, version, withTag }: SelectionOptions,
): boolean {
  const bare = (text: string): string => withoutBrackets(text.toLowerCase());
  return (
    (host === undefined || bare(instance.host) === bare(host)) &&
    (zone === undefined || instance.zone === zone) &&
    (version === undefined || instance.version === version) &&
    (withTag === undefined || withTag.every((tag) => instance.tags.includes(tag)))
  );
}

const choicesShown = 10;

/** For a value that was misspelt, or a host that registers under its other name. */
function whatThereIs(all: readonly Target[], { host, zone, version, withTag }: SelectionOptions): string {
  const known = [
    host === undefined ? [] : all.map(({ instance }) => instance.host),
    zone === undefined ? [] : all.map(({ instance }) => instance.zone ?? []).flat(),
    version === undefined ? [] : all.flatMap(({ instance }) => instance.version ?? []),
    withTag === undefined ? [] : all.flatMap(({ instance }) => instance.tags),
  ];
  const choices = [...new Set(known.flat())].toSorted(compareText);
  const more = choices.length > choicesShown ? `, and ${choices.length - choicesShown} more` : "";
  return choices.length === 0 ? "" : ` There are: ${choices.slice(0, choicesShown).join(", ")}${more}.`;
}

function inWords({ host, zone, version, withTag, all }: SelectionOptions): string {
  const parts = [
    all === true ? "of this service" : [],
    host === undefined ? [] : `at host ${host}`,
    zone === undefined ? [] : `in zone ${zone}`,
    version === undefined ? [] : `of version ${version}`,
    withTag === undefined ? [] : `with tag ${withTag.join(" and ")}`,
  ];
  return parts.flat().join(" ");
}

/** The services that have an instance that is up now, and none without the targets. */
function leftWithout(all: readonly Target[], targets: readonly Target[]): ReadonlySet<string> {
  const isUp = ({ instance }: Target): boolean => instance.status === "up";
  const taken = new Set(targets);
  const others = new Set(all.filter((one) => isUp(one) && !taken.has(one)).map(serviceOf));
  return new Set(
    targets
      .filter(isUp)
      .map(serviceOf)
      .filter((service) => !others.has(service)),
  );
}

/** Unique among all namespaces. */
function serviceOf({ namespace, service }: Target): string {
  return servicePath(namespace, service);
}

function columnsFor(
  { allNamespaces: isEverywhere }: SelectionOptions,
  endangered: ReadonlySet<string>,
): readonly Column<Target>[] {
  const warning = (target: Target): string =>
    target.instance.status === "up" && endangered.has(serviceOf(target))
      ? `${writeName(target.service)} has no other instance that is up`
      : "";
  return [
    { title: "INSTANCE", of: writeInstance },
    ...(isEverywhere === true ? [{ title: "NAMESPACE", of: ({ namespace }: Target) => namespace }] : []),
    { title: "ADDRESS", of: ({ instance }) => hostAndPort(instance) },
    { title: "STATUS", of: ({ instance }) => instance.status },
    {
      title: "REMARK",
      of: (target) => [warning(target), remarkOn(target.instance)].filter((part) => part !== "").join("; "),
    },
  ];
}
