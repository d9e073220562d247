import { rollcall } from "../../base/lib/own-command.ts";
import { helpAddress, isTrouble, worstFirst, type Code, type Verdict } from "../../api/diagnosis/verdict.ts";
import { withServices } from "../../api/diagnosis/holds.ts";
import { requestsInWords } from "../../api/diagnosis/speed.ts";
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
    const examined = examine(connection, true);
    const caller = ownRights(api);
    let unread = "";
    // A member that starts or is overloaded refuses lists. The cluster's problem is the finding then.
    const orNone = async (error: unknown): Promise<readonly never[]> => {
      const isUnavailable = error instanceof CommandFailure && error.exitCode === exitCodes.unavailable;
      const seen = await examined;
      const isExplained = seen.cluster.leader === null || (isUnavailable && seen.problems.some(isTrouble));
      if (!(error instanceof CommandFailure) || !isExplained) throw error;
      unread = " Not all services could be read.";
      return [];
    };
    const [{ cluster, problems: ofCluster, load }, services, ofTeams] = await Promise.all([
      examined,
      examineServices(api, namespace).catch(orNone),
      caller.then((rights) => examineTeams(api, rights)),
    ]);
    const general = [...(await nameLargestUsers(api, ofCluster)), ...ofTeams];
    const problems = worstFirst([
      ...withServices(general, cluster, services, Date.now()),
      ...(await examineInstances(api, services).catch(orNone)),
    ]);
    // It waits for every member, and a member that does not respond is the finding then.
    const isWhole = cluster.members.every(({ reachable }) => reachable);
    const openAccess = isWhole ? await examineAccess(api, await caller) : [];
    const looked = `Looked at ${counted(cluster.members.length, "member")} and ${counted(services.length, "service")}.${unread}`;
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
    const busiest = [...load]
      .map(([member, requests]) => `\n\n${requestsInWords(member, requests)}`)
      .join("");
    const json = {
      members: cluster.members.length,
      services: services.length,
      problems,
      ...(load.size > 0 && { requests: Object.fromEntries(load) }),
    };
    printDone(text + busiest + notes, openAccess.length === 0 ? json : { ...json, openAccess }, [
      ...new Set(problems.map(({ code }) => code)),
    ]);
    // Holds may be off for good, and an exit status that is always 1 would hide every other problem.
    if (problems.some(({ code }) => code !== "holds_off")) throw new CommandFailure(exitCodes.failed, "");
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
Notes on the busiest clients, and on clients without a token or without TLS, follow. They do not change the exit status.`;
