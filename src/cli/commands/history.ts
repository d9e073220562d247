import type { HistoryEventJson, Json, RecentEvent } from "../../api/types.ts";
import { addressInEvent, reasonInWords } from "../../api/diagnosis/held.ts";
import { timeInWords, toTheSecond } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { writeInstance, writeName } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { namedNamespace, queryString, servicePath } from "../../client/cluster/paths.ts";
import type { Api } from "../requests/api.ts";
import { collect, pointInTime, wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { serviceAndId } from "../instances/instance-arguments.ts";
import { note, type Column } from "../output/output.ts";
import { mustKnowService, withinToken } from "../requests/registry.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";

interface Options extends WatchOptions {
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly type?: readonly string[];
  readonly limit?: number;
}

/** How many events are shown if no number is given. */
const limits = { newest: 20, since: 1_000 };
/** A member gives at most this many at a time. */
const pageMax = 200;

export function define(command: Command): void {
  command
    .argument("[service]", "as SERVICE or SERVICE/ID (default: all services)")
    .argument("[id]", "only this instance")
    .option("--since <time>", "how far back, such as 12h, or 2026-12-24T22:00Z", pointInTime)
    .option("--type <type>", "only events of this type, such as expired; may be repeated", collect)
    .option(
      "--limit <n>",
      `how many events, the newest first (default: ${limits.newest}, with --since ${limits.since})`,
      wholeNumber,
    )
    .addOption(watchOption())
    .addHelpText("after", help)
    .action(async (first: string | undefined, second: string | undefined, options: Options) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      const { service, id } = first === undefined ? {} : serviceAndId(first, second);
      await show(context, options, async () => {
        const history =
          service === undefined
            ? await withinToken(api, ({ servicePrefix: prefix }) =>
                read(api, "/v1/history", { namespace: namedNamespace(namespace), prefix }, options),
              )
            : await read(api, `${servicePath(namespace, service)}/history`, { id }, options);
        if (history.events.length === 0 && service !== undefined)
          await mustKnowService(api, namespace, service);
        return { rows: history.events, columns, json: history };
      });
    });
}

/** Reads page after page, until the events are old or many enough. */
async function read(
  api: Api,
  path: string,
  query: Readonly<Record<string, string | undefined>>,
  { since: sinceMs = Number.NEGATIVE_INFINITY, type, limit: wanted }: Options,
): Promise<Json<"history">> {
  const limit = wanted ?? (Number.isFinite(sinceMs) ? limits.since : limits.newest);
  const events: HistoryEventJson[] = [];
  let cursor: string | undefined;
  for (;;) {
    const size = Math.min(limit - events.length, pageMax);
    const page = await api.get<Json<"history">>(
      `${path}${queryString({ ...query, type, limit: size, cursor })}`,
    );
    const recent = page.events.filter(({ at }) => Date.parse(at) >= sinceMs);
    events.push(...recent);
    cursor = page.next;
    if (cursor === undefined || recent.length < page.events.length) return { events };
    if (events.length < limit) continue;
    if (wanted === undefined && Number.isFinite(sinceMs))
      note(`These are the newest ${limit}. For more: --limit`);
    return { events, next: cursor };
  }
}

const columns: readonly Column<HistoryEventJson>[] = [
  { title: "TIME", of: ({ at }) => toTheSecond(at) },
  { title: "AGE", of: ({ at }) => timeInWords(Date.now() - Date.parse(at)) },
  { title: "EVENT", of: ({ type }) => type },
  { title: "INSTANCE", of: instanceIn, isName: true },
  { title: "WHY", of: reasonInWords },
  { title: "BY", of: ({ by }) => by },
  { title: "THROUGH", of: ({ member }) => member },
  { title: "REVISION", of: ({ revision }) => revision, isWide: true },
  { title: "ADDRESS", of: addressInEvent },
  { title: "VERSION", of: ({ version }) => version },
];

/** With its service, if the events of all services are listed. */
function instanceIn({ service, id }: HistoryEventJson & Partial<RecentEvent>): string | undefined {
  if (service === undefined) return id === undefined ? undefined : writeName(id);
  return id === undefined ? writeName(service) : writeInstance({ service, id });
}

const help = `
Instances that left last night:
  ${rollcall} history --since 12h --type expired --type deregistered
A service keeps its newest 200 events, or fewer if all services together have more than about 45,000. An empty service is
forgotten after a day.`;
