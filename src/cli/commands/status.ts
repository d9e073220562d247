import type { Cluster, ServiceJson } from "../../api/types.ts";
import { toleranceInWords } from "../../api/diagnosis/weaknesses.ts";
import { withServices } from "../../api/diagnosis/holds.ts";
import { worstFirst, type Verdict } from "../../api/diagnosis/verdict.ts";
import { counted } from "../../base/lib/in-words.ts";
import type { Command } from "commander";
import { contextOf, type Context } from "../context.ts";
import { examine, examineServices } from "../requests/examine.ts";
import { CommandFailure } from "../exit-codes.ts";
import { memberTable } from "../output/member-table.ts";
import { show, watchOption, type WatchOptions } from "../output/show.ts";
import { rollcall } from "../../base/lib/own-command.ts";

/** `doctor` has all of them. */
const shownMax = 10;

export function define(command: Command): void {
  command.addOption(watchOption()).action(async (options: WatchOptions) => {
    const context = contextOf(command);
    context.api.waitsForStart = false;
    await show(context, options, async () => {
      const [{ cluster, problems: ofCluster }, services] = await Promise.all([
        examine(context.connection),
        readableServices(context),
      ]);
      const problems = worstFirst(withServices(ofCluster, cluster, services, Date.now()));
      const lines = problems.slice(0, shownMax).map(({ problem }) => `! ${problem}`);
      if (problems.length > shownMax) lines.push(`! And ${problems.length - shownMax} more.`);
      return {
        ...memberTable(cluster, problems),
        json: { ...cluster, problems },
        above: headline(cluster, problems),
        below: lines.length === 0 ? "" : `${lines.join("\n")}\nWhat to do: ${rollcall} doctor`,
      };
    });
  });
}

/** None if they cannot be read: the members are shown under overload too, and to a token that may not read services. */
async function readableServices({ api, namespace }: Context): Promise<readonly ServiceJson[]> {
  try {
    return await examineServices(api, namespace);
  } catch (error) {
    if (error instanceof CommandFailure) return [];
    throw error;
  }
}

function headline(cluster: Cluster, problems: readonly Verdict[]): string {
  const { members, leader, term, revision } = cluster;
  const voters = members.filter((member) => member.voter).length;
  const leads = leader === null ? "no leader" : `${leader} leads in term ${term}`;
  return `${counted(voters, "voter")}, ${leads}, revision ${revision}; ${toleranceInWords(cluster, problems)}.`;
}
