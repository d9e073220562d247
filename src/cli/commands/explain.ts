import type { Explanation, HistoryEventJson, InstanceJson, Json } from "../../api/types.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { isCausedByChecks, remarkOn } from "../../api/diagnosis/service.ts";
import { remarksOnChecks } from "../../api/diagnosis/checks.ts";
import { causesInWords, heldInWords, placeInWords } from "../../api/diagnosis/held.ts";
import { percentInWords, sharesOf, type VersionShare } from "../../api/diagnosis/split.ts";
import type { Command } from "commander";
import { queryString, servicePath } from "../../client/cluster/paths.ts";
import { writeName } from "../../base/lib/written-names.ts";
import { collect, collectPair } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { serviceAndId } from "../instances/instance-arguments.ts";
import type { Column } from "../output/output.ts";
import { instancesOf, mustKnowService } from "../requests/registry.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";

interface Options extends WatchOptions {
  readonly status?: readonly string[];
  readonly tag?: readonly string[];
  readonly release?: string;
  readonly zone?: string;
  readonly meta?: Readonly<Record<string, string>>;
}

export function define(command: Command): void {
  command
    .argument("<service>", "or SERVICE/ID, for only this instance")
    .argument("[id]", "only this instance")
    .option("--status <status>", "as for a query with this status; may be repeated (default: up)", collect)
    .option("--tag <tag>", "as for a query with this tag; may be repeated", collect)
    .option("--version, --release <version>", "as for a query with this version")
    .option("--zone <zone>", "as for a query with this zone")
    .option("--meta <key=value>", "as for a query with this metadata; may be repeated", collectPair)
    .addOption(watchOption())
    .action(async (first: string, second: string | undefined, options: Options) => {
      const { service, id } = serviceAndId(first, second);
      const context = contextOf(command);
      const { api, namespace } = context;
      const path = servicePath(namespace, service);
      const { status, tag, release: version, zone, meta = {} } = options;
      const metadata = Object.fromEntries(Object.entries(meta).map(([key, value]) => [`meta.${key}`, value]));
      const filter = queryString({ status, tag, version, zone, ...metadata });
      await show(context, options, async () => {
        const [explanation, list, history] = await Promise.all([
          api.get<Json<"explanation">>(`${path}/explain${filter}`),
          instancesOf(api, namespace, service),
          api.get<Json<"history">>(`${path}/history${queryString({ id, limit: historyMax })}`),
        ]);
        const shares = list.trafficSplit === undefined ? [] : sharesOf(list.trafficSplit, list.instances);
        const remarks = new Map(list.instances.map((instance) => [instance.id, remarksOn(instance, shares)]));
        const listed = new Map(list.instances.map((instance) => [instance.id, instance]));
        const rows: readonly Explanation[] = [
          ...explanation.instances.map((row) =>
            row.returned
              ? { ...row, reasons: remarks.get(row.id) ?? [] }
              : withChecks(row, listed.get(row.id)),
          ),
          ...gone(history.events, new Set(explanation.instances.map((row) => row.id))),
        ];
        const wanted = id === undefined ? rows : rows.filter((row) => row.id === id);
        if (rows.length === 0) await mustKnowService(api, namespace, service);
        if (wanted.length === 0 && id !== undefined)
          throw new CommandFailure(
            exitCodes.notFound,
            `${writeName(service)} has no instance ${writeName(id)}, and none in its history. Instances: ${rows.map((row) => writeName(row.id)).join(", ")}.`,
          );
        return { rows: wanted, columns, json: { instances: wanted } };
      });
    });
}

/** The remarks on checks also say since when, so they replace the reason for a status that checks have caused. */
function withChecks(row: Explanation, instance: InstanceJson | undefined): Explanation {
  const remarks = remarksOnChecks(instance?.checks ?? [], Date.now());
  if (instance === undefined) return row;
  if (instance.held !== undefined) remarks.unshift(heldInWords(instance.held, Date.now()));
  if (
    instance.status === "down" &&
    instance.statusReason === undefined &&
    instance.override?.status === undefined
  )
    remarks.unshift("its client has set this status, so look at the program's own log");
  if (remarks.length === 0) return row;
  const cause = isCausedByChecks(instance) ? ` (${instance.statusReason})` : "";
  return { ...row, reasons: [...row.reasons.map((reason) => reason.replace(cause, "")), ...remarks] };
}

/** `shares` come from the traffic split, and are empty without one. */
function remarksOn(instance: InstanceJson, shares: readonly VersionShare[]): readonly string[] {
  const { held } = instance;
  const remarks = [
    remarkOn(instance),
    instance.weight === 0 && "its weight is 0, so Consul clients see it as critical",
    held && `it stays listed because ${causesInWords([held])}`,
  ];
  const remark = remarks.filter(Boolean).join("; ");
  const share = shares.find(({ version }) => version === (instance.version ?? null));
  if (share === undefined) return remark === "" ? [] : [remark];
  const { callsPercent } = share;
  const who =
    instance.version == null ? "instances without a version get" : `version ${instance.version} gets`;
  const split =
    callsPercent === 0
      ? `${who} no share in the traffic split`
      : `${who} ${percentInWords(callsPercent)} of the calls from consumers that follow the traffic split`;
  return remark === "" ? [split] : [remark, split];
}

/** A service keeps this many events. */
const historyMax = 200;

const columns: readonly Column<Explanation>[] = [
  { title: "INSTANCE", of: ({ id }) => writeName(id) },
  { title: "RETURNED", of: ({ returned }) => returned },
  { title: "WHY", of: ({ reasons }) => reasons.join("; ") },
];

/** Instances that are no longer registered, each with its last event. */
function gone(events: readonly HistoryEventJson[], present: ReadonlySet<string>): readonly Explanation[] {
  const rows = new Map<string, Explanation>();
  for (const event of events) {
    const { id, type, at, reason, by } = event;
    if (id === undefined || present.has(id) || rows.has(id)) continue;
    const why = [reason, by === undefined ? undefined : `by ${by}`].filter((part) => part !== undefined);
    const when = `${type} ${timeInWords(Date.now() - Date.parse(at))} ago`;
    const place = placeInWords(event);
    const reasons = [[when, ...why].join(": "), ...(place === undefined ? [] : [`it ran ${place}`])];
    rows.set(id, { id, returned: false, reasons });
  }
  return [...rows.values()];
}
