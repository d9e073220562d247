import { Argument, type Command } from "commander";
import type { QuotaJson } from "../../api/types.ts";
import { bytesInWords, counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { size, wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { allQuotas } from "../requests/registry.ts";

interface Limits {
  readonly instances?: number | "none";
  readonly bytes?: number | "none";
}

export function define(quotas: Command): void {
  quotas.helpCommand(false).addHelpText("after", help);
  const ofOne = (name: string, summary: string): Command =>
    quotas
      .command(name)
      .description(summary)
      .addArgument(new Argument("<scope>").choices(["namespace", "token"]))
      .argument("<name>", "of the namespace or the token");

  const list = quotas
    .command("list")
    .description("lists the quotas, and how much of them is used")
    .action(async () => {
      const { api, printTable } = contextOf(list);
      const rows = await allQuotas(api);
      printTable({
        rows,
        columns: [
          { title: "SCOPE", of: ({ scope }) => scope },
          { title: "NAME", of: ({ name }) => name, isName: true },
          { title: "INSTANCES", of: instancesInWords },
          { title: "SIZE", of: sizeInWords },
        ],
        json: rows,
      });
    });

  const set = ofOne("set", "limits what a namespace or a token may store; a limit that is not given stays")
    .option("--instances <number>", "the most instances, or none", orNone(wholeNumber))
    .option(
      "--bytes <size>",
      "the most that its instances, keys and configurations take, such as 20MiB, or none",
      orNone(size),
    )
    .action(async (scope: string, name: string, given: Limits) => {
      if (given.instances === undefined && given.bytes === undefined)
        throw new CommandFailure(exitCodes.usage, "Give --instances, --bytes, or both.");
      const { api, printDone } = contextOf(set);
      const before = (await allQuotas(api)).find((one) => one.scope === scope && one.name === name);
      const limit = (unit: keyof Limits): number | null =>
        given[unit] === "none" ? null : (given[unit] ?? before?.[unit] ?? null);
      const limits = { instances: limit("instances"), bytes: limit("bytes") };
      const quota = await api.write<QuotaJson>("PUT", pathOf(scope, name), limits);
      const instances =
        quota.instances === null
          ? counted(quota.used.instances, "instance")
          : `${quota.used.instances} of ${counted(quota.instances, "instance")}`;
      printDone(`The ${scope} ${name} has ${instances}, and uses ${sizeInWords(quota)}.`, quota, [name]);
    });

  const remove = ofOne("remove", "removes a quota").action(async (scope: string, name: string) => {
    const { api, printDone } = contextOf(remove);
    printDone(`The ${scope} ${name} has no quota now.`, await api.write("DELETE", pathOf(scope, name)), [
      name,
    ]);
  });
}

function pathOf(scope: string, name: string): string {
  return `/v1/quotas/${scope}/${encodeURIComponent(name)}`;
}

function orNone(parse: (text: string) => number): (text: string) => number | "none" {
  return (text) => (text === "none" ? text : parse(text));
}

function instancesInWords({ used, instances }: QuotaJson): string {
  return `${used.instances}${instances === null ? "" : ` of ${instances}`}`;
}

function sizeInWords({ used, bytes }: QuotaJson): string {
  return `${bytesInWords(used.bytes)}${bytes === null ? "" : ` of ${bytesInWords(bytes)}`}`;
}

const help = `
  ${rollcall} quotas set token shop --instances 500 --bytes 20MiB
  ${rollcall} quotas set namespace staging --instances 2000`;
