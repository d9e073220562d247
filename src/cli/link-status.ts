/** `rollcall link status`: reads what links have registered of themselves. */

import { parallelMax } from "./many.ts";
import { inParallel } from "../links/tasks.ts";
import { instancesPath } from "../client/paths.ts";
import type { ServiceList } from "../client/types.ts";
import {
  linkOf,
  nothingRemains,
  remainsOf,
  troublesOf,
  type Link,
  type Sample,
} from "../api/diagnosis/links.ts";
import { linksNamespace } from "../base/lib/link-marks.ts";
import { rollcall } from "../base/lib/own-command.ts";
import type { Api } from "./api.ts";
import type { Context } from "./context.ts";
import { CommandFailure, exitCodes } from "./exit-codes.ts";
import { asText, type Column } from "./output.ts";
import { allServices } from "./registry.ts";

async function readLink(api: Api, name: string): Promise<Link | null> {
  const { instances } = await api.get<ServiceList>(`${instancesPath(linksNamespace, name)}?status=any`);
  return linkOf(name, instances);
}

export async function existingLink(api: Api, name: string): Promise<Link> {
  const link = await readLink(api, name);
  if (link !== null) return link;
  throw new CommandFailure(
    exitCodes.notFound,
    `There is no link ${name}. To list them: ${rollcall} link status`,
  );
}

export async function showLinks({ api, printTable }: Context): Promise<void> {
  const names = (await allServices(api, linksNamespace))
    .map(({ name }) => name)
    .filter((name) => !name.includes(":"));
  const links = (await inParallel(names, (name) => readLink(api, name), parallelMax)).filter(
    (link) => link !== null,
  );
  printTable({
    rows: links,
    json: { links },
    columns: [
      { title: "LINK", of: ({ name }) => name },
      { title: "URL", of: ({ url }) => url },
      { title: "STATE", of: ({ state }) => state },
      { title: "STANDBYS", of: ({ standbys }) => standbys },
      { title: "COPIES", of: ({ report }) => report?.flows.reduce((sum, { copies }) => sum + copies, 0) },
      { title: "PROVIDERS LEFT", of: ({ report }) => report?.left?.providers },
    ],
  });
}

export async function showLink({ api, style, printDone }: Context, name: string): Promise<void> {
  const link = await existingLink(api, name);
  const { url, state, standbys, report } = link;
  const open = [...troublesOf(link, Date.now()), ...remainsOf(link)];
  const table = <Row>({ total, items: rows }: Sample<Row>, ...columns: Column<Row>[]): string => {
    const more = total > rows.length ? `\nAnd ${total - rows.length} more.` : "";
    return total === 0 ? "" : asText({ rows, columns, json: null }, { ...style, format: "table" }) + more;
  };
  const parts = [`${name}: ${url}, ${state}, ${standbys === 0 ? "no standby" : `${standbys} standing by`}.`];
  if (report !== null) {
    const { flows, notes, left } = report;
    const counts = (["copies", "pending", "held", "skipped"] as const).map((field) => ({
      title: field.toUpperCase(),
      of: (flow: (typeof flows)[number]) => flow[field],
    }));
    parts.push(
      table({ total: flows.length, items: flows }, { title: "FLOW", of: (flow) => flow.name }, ...counts),
      table(
        notes,
        { title: "NOT COPIED AS IT IS", of: ({ id }) => id },
        { title: "WHY", of: ({ why }) => why },
      ),
    );
    if (left !== null)
      parts.push(
        table(
          left.services,
          { title: "SERVICE", of: ([service]) => service },
          { title: "PROVIDERS LEFT", of: ([, count]) => count },
        ),
        table(left.leased, { title: "HELD BY A CLIENT", of: (key) => key }),
        table(left.uncopied, { title: "ONLY AT THE OLD REGISTRY", of: (key) => key }),
      );
  }
  if (open.length > 0) parts.push(open.map((sentence) => `! ${sentence}`).join("\n"));
  else if (report?.left) parts.push(nothingRemains);
  printDone(parts.filter((part) => part !== "").join("\n\n"), { ...link, open }, [name]);
  if (open.length > 0) throw new CommandFailure(exitCodes.failed, "");
}
