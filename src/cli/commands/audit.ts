import { Option, type Command } from "commander";
import { toTheSecond } from "../../base/lib/in-words.ts";
import type { AuditEntry, Json } from "../../api/types.ts";
import { queryString } from "../../client/cluster/paths.ts";
import { auditKinds, detailInWords } from "../../base/lib/audit.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { authorInWords } from "../../base/lib/person.ts";
import type { Api } from "../requests/api.ts";
import { numberBetween, pointInTime } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { note } from "../output/output.ts";

interface Options {
  readonly kind?: string;
  readonly by?: string;
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly limit: number;
}

/** A member gives at most this many at a time. */
const pageMax = 1_000;

export function define(command: Command): void {
  command
    .argument("[subject]", "only entries whose subject contains this, such as a key or the name of a token")
    .addOption(new Option("--kind <kind>", "only entries of this kind").choices(auditKinds))
    .option("--by <name>", "only what the token or the person with this name did")
    .option("--since <time>", "how far back, such as 12h, or 2026-12-24T22:00Z", pointInTime)
    .option("--limit <n>", "how many entries, the newest first", numberBetween(1, 100_000), 50)
    .addHelpText("after", help)
    .action(async (subject: string | undefined, options: Options) => {
      const { api, printTable } = contextOf(command);
      const entries = await read(api, subject, options);
      printTable({
        rows: entries,
        columns: [
          { title: "TIME", of: ({ at }) => toTheSecond(at) },
          { title: "ACTION", of: ({ action }) => action },
          { title: "SUBJECT", of: (entry) => entry.subject, isName: true },
          { title: "BY", of: ({ by, person }) => authorInWords(by, person) },
          { title: "PROTOCOL", of: ({ protocol }) => protocol },
          { title: "ADDRESS", of: ({ address }) => address },
          { title: "MEMBER", of: ({ member }) => member, isWide: true },
          { title: "DETAIL", of: detailInWords },
        ],
        json: entries,
      });
    });
}

async function read(api: Api, subject: string | undefined, options: Options): Promise<readonly AuditEntry[]> {
  const { kind, by, since: sinceMs = Number.NEGATIVE_INFINITY, limit } = options;
  const entries: AuditEntry[] = [];
  let cursor: string | undefined;
  do {
    const query = queryString({
      kind,
      by,
      subject,
      cursor,
      limit: Math.min(limit - entries.length, pageMax),
    });
    const page = await api.get<Json<"auditPage">>(`/v1/audit${query}`);
    const recent = page.entries.filter(({ at }) => Date.parse(at) >= sinceMs);
    entries.push(...recent);
    cursor = recent.length < page.entries.length ? undefined : page.next;
  } while (cursor !== undefined && entries.length < limit);
  if (cursor !== undefined) note(`These are the newest ${limit}. For more: --limit`);
  return entries;
}

const help = `
Changes of instances are listed here only if a login made them: see ${rollcall} history.
  ${rollcall} audit shop/flags
  ${rollcall} audit --kind tokens --since 7d`;
