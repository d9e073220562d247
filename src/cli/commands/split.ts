import type { Json, ServiceSettings } from "../../api/types.ts";
import { leftoversInWords, percentInWords, sharesOf } from "../../api/diagnosis/split.ts";
import { printableLine } from "../../base/lib/printable.ts";
import { nearestName } from "../../base/text/nearest-name.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { sumOf, type TrafficSplit } from "../../base/lib/traffic-split.ts";
import { readName, writeName } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { servicePath } from "../../client/cluster/paths.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { instancesOf, mustKnowService } from "../requests/registry.ts";
import { examineSplit } from "../requests/examine.ts";
import { note } from "../output/output.ts";

interface Options {
  readonly clear?: true;
  readonly create?: true;
}

export function define(command: Command): void {
  command
    .argument("<service>", "", readName)
    .argument("[shares...]", "VERSION=PERCENT; without any, prints how the calls are shared now")
    .option("--clear", "removes the split: every instance gets calls again")
    .option("--create", "also for versions that have no instance yet")
    .addHelpText("after", help)
    .action(async (service: string, given: readonly string[], { clear, create }: Options) => {
      const { api, namespace, printTable } = contextOf(command);
      const split = given.map((text) => readShare(command, text));
      if (clear === true && split.length > 0) command.error("error: give shares or --clear, not both");
      if (new Set(split.map(([version]) => version)).size < split.length)
        command.error("error: a version has two shares");
      if (sumOf(split) > 100)
        command.error(
          `error: the shares are ${sumOf(split)}% together. They are percentages of all calls, so 100 is the most`,
        );
      const list = await instancesOf(api, namespace, service);
      if (create === undefined) {
        if (list.instances.length === 0) await mustKnowService(api, namespace, service, createAdvice);
        mustHaveVersions(list, split);
      }
      if (split.length > 0) mustKeepShares(list, split);
      const isChange = clear === true || split.length > 0;
      const { trafficSplit } = isChange
        ? (
            await api.write<ServiceSettings>("PUT", `${servicePath(namespace, service)}/settings`, {
              trafficSplit: Object.fromEntries(split),
            })
          ).settings
        : list;
      const versions = sharesOf(trafficSplit, list.instances);
      const hasSplit = Object.keys(trafficSplit ?? {}).length > 0;
      const consumers = hasSplit ? await examineSplit(api, { namespace, name: service, versions }) : null;
      printTable({
        rows: versions,
        columns: [
          { title: "VERSION", of: ({ version }) => version },
          { title: "SHARE", of: ({ percent }) => (percent === null ? null : `${percent}%`) },
          { title: "UP", of: ({ up }) => up },
          { title: "TARGET", of: ({ callsPercent }) => percentInWords(callsPercent) },
        ],
        json: { trafficSplit: trafficSplit ?? {}, versions, mayNotFollow: consumers?.mayNotFollow },
      });
      const leftovers = leftoversInWords({ namespace, name: service }, trafficSplit, list.instances);
      for (const remark of [...(consumers?.doubts ?? []), ...leftovers]) note(remark);
    });
}

function readShare(command: Command, text: string): TrafficSplit[number] {
  const [, version = "", percent = ""] = /^(.+)=(\d{1,3})%?$/s.exec(text) ?? [];
  if (version === "")
    command.error(`error: ${text} is not a share. Write VERSION=PERCENT with a whole number, such as v2=5`);
  return [version, Number(percent)];
}

const createAdvice = "To set shares before the first instance registers, add --create.";

/** A typing error would give the calls to nobody, or to the wrong version. */
function mustHaveVersions({ service, instances }: Json<"discovered">, split: TrafficSplit): void {
  const known = [...new Set(instances.flatMap(({ version }) => version ?? []))].toSorted();
  const unknown = split.find(([version]) => !known.includes(version))?.[0];
  if (unknown === undefined) return;
  const meant = nearestName(unknown, known);
  const hint =
    meant !== null
      ? ` Did you mean ${meant}?`
      : known.length > 0
        ? ` It has ${known.join(", ")}.`
        : " Its instances register without a version.";
  throw new CommandFailure(
    exitCodes.notFound,
    printableLine(
      `${writeName(service)} has no instance of version ${unknown}.${hint} Nothing was changed. ${createAdvice}`,
    ),
  );
}

/**
 * A new split replaces the stored one. A version that it leaves out would share the remainder with others, and so get
 * calls that its present share denies it. A version that is left alone is meant to get the remainder, as in a rollback.
 */
function mustKeepShares(
  { service, instances, trafficSplit = {} }: Json<"discovered">,
  split: TrafficSplit,
): void {
  const others = new Set(instances.map(({ version }) => version)).difference(new Map(split));
  const lost = Object.entries(trafficSplit).filter(([version]) => others.has(version));
  if (lost.length === 0 || others.size === 1 || sumOf(split) === 100) return;
  throw new CommandFailure(
    exitCodes.conflict,
    printableLine(
      `Nothing was changed. ${writeName(service)} has ${lost.map((share) => share.join("=")).join(" ")}, which these shares would replace. Give ${lost.length === 1 ? "that version" : "those versions"} a share too, or end the split with --clear first.`,
    ),
  );
}

const help = `
The shares replace the whole split. The remainder of 100% goes to all other versions.
While a version has no instance that is up, its share goes to the others.
TARGET is what each version gets now from consumers that follow the split. The command names the recorded consumers
that may not. ${rollcall} history SERVICE says who has changed the split.
  ${rollcall} split payments v2=5           5% for version v2, the rest for the others
  ${rollcall} split payments v1=95 v2=5     and no share for any other version
  ${rollcall} split payments v3=0 --create  v3 can be deployed, and has no share yet
  ${rollcall} split payments --clear
The Node client, the proxy, gRPC and Envoy follow the split. Clients of Nacos, Consul, DNS SRV and /text/ follow it if they balance by weight.
Those of Nacos and Consul still send some calls to a version without a share, until you drain that version.`;
