/** What `clients` and `consumers` have in common. */

import { Option, type Command } from "commander";
import type { ClientList, ClusterClient } from "../../api/types.ts";
import { queryString } from "../../client/cluster/paths.ts";
import {
  gapsIn,
  lastSeenInWords,
  openAccessInWords,
  protections,
  type Protection,
} from "../../api/diagnosis/clients.ts";
import { wholeNumber } from "../arguments.ts";
import { contextOf } from "../context.ts";
import { note, type Column } from "./output.ts";

export function limitOption(): Option {
  return new Option("--limit <count>", "the most clients to list").argParser(wholeNumber).default(1_000);
}

/** `more`: further columns. */
export async function printClients(
  command: Command,
  path: string,
  more: readonly Column<ClusterClient>[],
): Promise<void> {
  const { api, printTable } = contextOf(command);
  const { limit, without } = command.opts<{ limit: number; without?: Protection }>();
  const list = await api.get<ClientList>(path + queryString({ limit, without }));
  printTable({
    rows: list.clients,
    columns: [
      { title: "ADDRESS", of: ({ address }) => address, isName: true },
      { title: "PROTOCOL", of: ({ protocol }) => protocol },
      { title: "TOKEN", of: ({ token }) => token ?? undefined },
      { title: "LAST SEEN", of: (client) => lastSeenInWords(client, Date.now()) },
      ...more,
    ],
    json: list,
  });
  for (const gap of gapsIn(list)) note(gap);
  for (const protection of without === undefined ? protections : [without]) {
    const words = openAccessInWords(list, protection, Date.now());
    if (words !== null) note(`${words.state} ${words.advice}`);
  }
}
