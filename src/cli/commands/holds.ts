import type { Command } from "commander";
import { holdsInWords } from "../../api/diagnosis/holds.ts";
import type { Json } from "../../api/types.ts";
import { contextOf } from "../context.ts";

const changes = {
  end: "ends the present holds and mass-expiry protection: overdue instances expire now",
  off: "ends the present holds, and begins no new ones",
  on: "allows holds again",
};

export function define(holds: Command): void {
  holds.helpCommand(false).addHelpText("after", help);
  const print = (command: Command, found: Json<"holds">, done = ""): void =>
    contextOf(command).printDone(
      done + holdsInWords(found),
      found,
      found.holds.map(({ cause }) => cause),
    );

  const show = holds
    .command("show", { isDefault: true })
    .description("says whether expiry is held, why, and until when")
    .action(async () => print(show, await contextOf(show).api.get<Json<"holds">>("/v1/holds")));

  for (const [change, description] of Object.entries(changes)) {
    const command = holds.command(change).description(description);
    command.action(async () => {
      const after = await contextOf(command).api.write<Json<"holds">>("POST", `/v1/holds/${change}`);
      print(command, after, change === "end" ? "Overdue instances expire now. " : "");
    });
  }
}

const help = `
While Rollcall could not have heard the providers, a hold keeps them listed, for five minutes at most.
End it only if you know that the silent providers are dead. A change needs the right to operate the cluster.`;
