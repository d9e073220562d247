import type { Command } from "commander";
import { toTheSecond } from "../../base/lib/in-words.ts";
import type { Json } from "../../api/types.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Api } from "../requests/api.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { allPages } from "../requests/registry.ts";

export function define(logins: Command): void {
  logins.helpCommand(false).addHelpText("after", help);

  const list = logins
    .command("list")
    .description("lists the logins, the oldest first")
    .argument("[person]", "only those of the person with this id or name")
    .action(async (person: string | undefined) => {
      const { api, printTable } = contextOf(list);
      const rows = await loginsOf(api, person);
      printTable({
        rows,
        columns: [
          { title: "PERSON", of: (login) => login.person.name },
          { title: "TOKEN", of: ({ token }) => token },
          { title: "SINCE", of: ({ createdAt }) => toTheSecond(createdAt) },
          { title: "EXPIRES", of: ({ expiresAt }) => toTheSecond(expiresAt) },
          { title: "ID", of: (login) => login.person.id, isName: true },
        ],
        json: rows,
      });
    });

  const end = logins
    .command("end")
    .description("ends all logins of a person, and their watches")
    .argument("<person>", "the person's id or name")
    .action(async (person: string) => {
      const { api, printDone } = contextOf(end);
      const id = await idOf(api, person);
      const ended = await api.write("DELETE", `/v1/logins/${encodeURIComponent(id)}`);
      printDone(`The logins of ${id} have ended. The person can log in again while a rule matches.`, ended, [
        id,
      ]);
    });
}

async function loginsOf(api: Api, person: string | undefined): Promise<Json<"logins">["logins"]> {
  return (await allPages<Json<"logins">>(api, "/v1/logins", { person })).flatMap((page) => page.logins);
}

/** Several people may have one name. */
async function idOf(api: Api, person: string): Promise<string> {
  const ids = [...new Set((await loginsOf(api, person)).map((login) => login.person.id))];
  if (ids.length === 0 || ids.includes(person)) return person;
  if (ids.length === 1) return ids[0]!;
  throw new CommandFailure(
    exitCodes.conflict,
    `Several people have this name. Give an id: ${ids.join(", ")}.`,
  );
}

const help = `
  ${rollcall} logins
  ${rollcall} logins end on-call@example.com`;
