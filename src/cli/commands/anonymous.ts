import { InvalidArgumentError, type Command } from "commander";
import type { Json } from "../../api/types.ts";
import { anonymousInWords } from "../../api/diagnosis/clients.ts";
import { grantsJson, grantsOf } from "../../base/lib/access-token.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { isNetwork, networkRule } from "../../base/net/networks.ts";
import { contextOf } from "../context.ts";
import { addGrantOptions, allowedBy, mustKeepNamespace } from "../access/grant-options.ts";

type Stored = Json<"anonymousGrants">;

const path = "/v1/anonymous";

export function define(anonymous: Command): void {
  anonymous.helpCommand(false).addHelpText("after", help);
  const print = (command: Command, stored: Stored): void =>
    contextOf(command).printDone(anonymousInWords(stored), stored);

  const show = anonymous
    .command("show", { isDefault: true })
    .description("shows what requests without a token may do")
    .action(async () => print(show, await contextOf(show).api.get<Stored>(path)));

  const set = addGrantOptions(anonymous.command("set").description("replaces the grants"))
    .option(
      "--networks <cidr...>",
      "only for clients in these networks; needed the first time (default: the present ones)",
      networksIn,
    )
    .action(async ({ networks }: { readonly networks?: readonly string[] }) => {
      const allowed = allowedBy(set);
      const { api } = contextOf(set);
      mustKeepNamespace((await api.get<Stored>(path)).grants, allowed);
      print(set, await api.write<Stored>("PUT", path, { grants: grantsJson(grantsOf(allowed)), networks }));
    });

  const close = anonymous
    .command("close")
    .description("takes all grants away: every client needs a token")
    .action(async () => print(close, await contextOf(close).api.write<Stored>("DELETE", path)));
}

function networksIn(text: string, before: readonly string[] = []): readonly string[] {
  const networks = text.split(/[\s,]+/).filter((one) => one !== "");
  if (networks.length > 0 && networks.every(isNetwork)) return [...before, ...networks];
  throw new InvalidArgumentError(`It must be ${networkRule}.`);
}

const help = `
The grants cannot include admin, or operate on the cluster. A wrong token is refused in any case.
  ${rollcall} anonymous set --write services keys configurations --networks 10.0.0.0/8
  ${rollcall} clients --without token
  ${rollcall} anonymous close`;
