import type { ServiceJson } from "../../api/types.ts";
import { heardInWords, leavesInWords } from "../../api/diagnosis/held.ts";
import { failingOf, isStopped, problemsOfService } from "../../api/diagnosis/service.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeName } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { contextOf } from "../context.ts";
import { warningOnOthers } from "../instances/other-namespaces.ts";
import type { Column } from "../output/output.ts";
import { lastInstanceInWords, namespaceNames, servicesIn } from "../requests/registry.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";

interface Options extends WatchOptions {
  readonly allNamespaces?: true;
  readonly all?: true;
  readonly unhealthy?: true;
}

export function define(command: Command): void {
  command
    .option("-a, --all", "includes services whose last instance deregistered")
    .option("--unhealthy", "only services with a problem that doctor reports")
    .option("-A, --all-namespaces", "of every namespace")
    .addOption(watchOption())
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      const isEverywhere = options.allNamespaces === true;
      const unhealthyIn = async (namespaces: readonly string[]) =>
        (await servicesIn(api, namespaces))
          .filter(hasProblem)
          .map((one) => ({ ...one, name: writeName(one.name) }));
      await show(context, options, async () => {
        const namespaces = isEverywhere ? await namespaceNames(api, namespace) : [namespace];
        const services = await servicesIn(api, namespaces);
        const wanted = options.unhealthy === true ? services.filter(hasProblem) : services;
        const shown = options.all === true ? wanted : wanted.filter((service) => !isStopped(service));
        const hidden = wanted.length - shown.length;
        return {
          rows: shown,
          columns: isEverywhere ? [...columns, namespaceColumn] : columns,
          json: wanted,
          warning:
            options.unhealthy === true && !isEverywhere
              ? await warningOnOthers(context, "unhealthy service", unhealthyIn)
              : "",
          below:
            hidden === 0 || !process.stdout.isTTY
              ? ""
              : `${counted(hidden, "service")} without instances: ${rollcall} services --all`,
        };
      });
    });
}

function hasProblem(service: ServiceJson): boolean {
  return problemsOfService(service, Date.now()).length > 0;
}

function remarkOn(service: ServiceJson): string {
  const failing = failingOf(service.instances);
  const { held } = service;
  const remarks = failing > 0 ? [`${failing} failing`] : [];
  if (held !== undefined)
    remarks.push(
      `${held.instances} held (${held.causes.join(", ")}): ${heardInWords(held, Date.now())}, the last ${leavesInWords(held, Date.now())}`,
    );
  if (remarks.length > 0) return remarks.join("; ");
  return isStopped(service) ? "" : lastInstanceInWords(service);
}

const columns: readonly Column<ServiceJson>[] = [
  { title: "SERVICE", of: ({ name }) => writeName(name) },
  { title: "INSTANCES", of: ({ instances }) => instances.total },
  { title: "UP", of: ({ instances }) => instances.up },
  { title: "STARTING", of: ({ instances }) => instances.starting },
  { title: "DRAINING", of: ({ instances }) => instances.draining },
  { title: "DOWN", of: ({ instances }) => instances.down },
  { title: "SUSPECT", of: ({ instances }) => instances.suspect },
  { title: "PROTECTED", of: (service) => service.protected },
  { title: "REMARK", of: remarkOn },
  { title: "REVISION", of: ({ revision }) => revision, isWide: true },
];

const namespaceColumn: Column<ServiceJson> = { title: "NAMESPACE", of: ({ namespace }) => namespace };

const help = `
A service without instances is listed if its last instance expired, because that is a fault. To forget it: ${rollcall} forget`;
