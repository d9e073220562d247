import type { ServiceJson } from "../../api/types.ts";
import { servicePath } from "../../client/cluster/paths.ts";
import { counted } from "../../base/lib/in-words.ts";
import { readName, writeName } from "../../base/lib/written-names.ts";
import type { Command } from "commander";
import { contextOf } from "../context.ts";
import { changeEach, mustAgree, mustHaveWorked } from "../instances/many.ts";
import { asText, forPeople, note } from "../output/output.ts";
import { allServices, lastInstanceInWords, mustKnowService } from "../requests/registry.ts";

interface Options {
  readonly allEmpty?: true;
  readonly yes?: true;
}

export function define(command: Command): void {
  command
    .argument("[services...]")
    .option("--all-empty", "all services without instances; lists them and asks for confirmation")
    .option("-y, --yes", "does not ask for confirmation")
    .addHelpText("after", help)
    .action(async (given: readonly string[], options: Options) => {
      const context = contextOf(command);
      const { api, namespace } = context;
      if ((given.length === 0) !== (options.allEmpty === true))
        command.error("error: name services, or give --all-empty");
      const names = given.map(readName);
      for (const name of names) await mustKnowService(api, namespace, name);
      if (options.allEmpty === true) {
        const empty = (await allServices(api, namespace)).filter(({ instances }) => instances.total === 0);
        if (empty.length === 0)
          return context.printDone(
            `Every service of namespace ${namespace} has instances.`,
            { forgotten: [] },
            [],
          );
        note(`In namespace ${namespace}, ${counted(empty.length, "service")} will be forgotten:`);
        note(asText({ rows: empty, columns, json: null }, forPeople));
        if (options.yes !== true) await mustAgree();
        names.push(...empty.map(({ name }) => name));
      }
      const outcomes = await changeEach(names, (name) => api.write("DELETE", servicePath(namespace, name)));
      const forgotten = outcomes.filter(({ failure }) => failure === undefined).map(({ item }) => item);
      const count = `${forgotten.length} of ${counted(names.length, "service")}`;
      context.printDone(`${count} forgotten.`, { forgotten }, forgotten.map(writeName));
      mustHaveWorked(outcomes.flatMap(({ failure }) => failure ?? []));
    });
}

const columns = [
  { title: "SERVICE", of: ({ name }: ServiceJson) => writeName(name) },
  { title: "REMARK", of: lastInstanceInWords },
];

const help = `
Empty services are forgotten after a day. Until then their history shows which instances left, and why.`;
