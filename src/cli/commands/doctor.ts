import { rollcall } from "../../base/lib/own-command.ts";
import { helpAddress, worstFirst, type Code, type Verdict } from "../../api/diagnosis/verdict.ts";
import { counted } from "../../base/lib/in-words.ts";
import type { Command } from "commander";
import { contextOf } from "../context.ts";
import {
  examine,
  examineInstances,
  examineServices,
  examineTeams,
  nameLargestUsers,
  examineAccess,
  ownRights,
} from "../examine.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

/** Many services can have the same problem. With `-o json` all are listed. */
const shownOfEachCode = 10;

export function define(command: Command): void {
  command.addHelpText("after", help).action(async () => {
    const { api, connection, namespace, printDone } = contextOf(command);
    api.waitsForStart = false;
    const examined = examine(connection);
    const caller = ownRights(api);
    const [{ cluster, problems: ofCluster }, { services, problems: ofServices }, ofTeams] = await Promise.all(
      [
        examined,
        examineServices(api, namespace).catch(async (error: unknown) => {
          // A starting member may refuse the list. The missing leader is the finding then.
          if (!(error instanceof CommandFailure) || (await examined).cluster.leader !== null) throw error;
          return { services: [], problems: [] };
        }),
        caller.then((rights) => examineTeams(api, rights)),
      ],
    );
    const problems = worstFirst([
      ...(await nameLargestUsers(api, ofCluster)),
      ...ofTeams,
      ...ofServices,
      ...(await examineInstances(api, services)),
    ]);
    // It waits for every member, and a member that does not respond is the finding then.
    const isWhole = cluster.members.every(({ reachable }) => reachable);
    const openAccess = isWhole ? await examineAccess(api, await caller) : [];
    const looked = `Looked at ${counted(cluster.members.length, "member")} and ${counted(services.length, "service")}.`;
    const isServerTyped = command.getOptionValueSourceWithGlobals("server") === "cli";
    const server = isServerTyped
      ? `\n\nThese commands need --server ${connection.servers.join(",")} too.`
      : "";
    const consoleUrl = cluster.members.find(({ id }) => id === cluster.member)?.clientUrl;
    const text =
      problems.length === 0
        ? `${looked} All is well.`
        : `${looked}\n${inWords(problems, consoleUrl)}${server}`;
    const notes = openAccess.map(({ state, advice }) => `\n\n${state}\n${advice}`).join("");
    const json = { members: cluster.members.length, services: services.length, problems };
    printDone(text + notes, openAccess.length === 0 ? json : { ...json, openAccess }, [
      ...new Set(problems.map(({ code }) => code)),
    ]);
    if (problems.length > 0) throw new CommandFailure(exitCodes.failed, "");
  });
}

function inWords(problems: readonly Verdict[], consoleUrl: string | undefined): string {
  const seen = new Map<Code, number>();
  const shown = problems.filter(({ code }) => {
    const alike = seen.get(code) ?? 0;
    seen.set(code, alike + 1);
    return alike < shownOfEachCode;
  });
  const lines = shown.map(({ code, problem, advice }, index) => {
    const help = consoleUrl === undefined ? "" : `\n   Manual: ${consoleUrl}/${helpAddress(code)}`;
    return `\n${index + 1}. ${problem}\n   ${advice}${help}`;
  });
  const more = problems.length - shown.length;
  if (more > 0) lines.push(`\nAnd ${more} more with the same codes. To list all: ${rollcall} doctor -o json`);
  return lines.join("\n");
}

const help = `
The worst problem comes first, each with a link to the manual. The exit status is 1 if there is a problem.
Notes on clients without a token or without TLS follow, and do not change the exit status.`;
