import { rollcall } from "../../base/lib/own-command.ts";
import {
  helpAddress,
  needsAttention,
  worstFirst,
  type Code,
  type Verdict,
} from "../../api/diagnosis/verdict.ts";
import { isExplainedByAgents, problemsOfAgents } from "../../api/diagnosis/agents.ts";
import { learnersInWords } from "../../api/diagnosis/cluster.ts";
import type { Cluster, ServiceJson } from "../../api/types.ts";
import { withServices } from "../../api/diagnosis/holds.ts";
import { isStopped, titleOf } from "../../api/diagnosis/service.ts";
import { requestsInWords } from "../../api/diagnosis/speed.ts";
import { counted } from "../../base/lib/in-words.ts";
import { isToleranceUnknown, unconfirmedInWords } from "../../api/diagnosis/weaknesses.ts";
import type { Command } from "commander";
import { differencesOf } from "../links/link-status.ts";
import type { Api } from "../requests/api.ts";
import { contextOf } from "../context.ts";
import {
  examine,
  examineAgents,
  examineInstances,
  examineServices,
  examineSplit,
  examineTeams,
  nameLargestUsers,
  examineAccess,
  lookedAtMax,
  ownRights,
  type SplitService,
} from "../requests/examine.ts";
import { examineStart } from "../requests/examine-start.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

/** Many services can have the same problem. With `-o json` all are listed. */
const shownOfEachCode = 10;

const startWorks = "The member's options, and the files that they name, work with this release.";

/** Explains why `rollcall services` may list fewer: it shows one namespace, and no stopped services. */
function servicesInWords(services: readonly ServiceJson[]): string {
  const namespaces = new Set(services.map(({ namespace }) => namespace)).size;
  const stopped = services.filter(isStopped).length;
  return [
    counted(services.length, "service"),
    namespaces > 1 ? ` in ${namespaces} namespaces` : "",
    stopped > 0 ? ` (${stopped} stopped)` : "",
  ].join("");
}

export function define(command: Command): void {
  command.argument(
    "[member...]",
    "after --, a member's command line from serve on: also check that this release would start with it",
  );
  command.addHelpText("after", help).action(async (member: readonly string[]) => {
    const { api, connection, namespace, printDone } = contextOf(command);
    if (member.length > 0) {
      const problems = await examineStart(member);
      if (problems.length > 0) {
        printDone(inWords(problems, undefined).trim(), { problems }, ["start_fails"]);
        throw new CommandFailure(exitCodes.failed, "");
      }
      // A member's machine has no token of an operator, so the cluster is asked only if it is named.
      if (command.getOptionValueSourceWithGlobals("server") === "default")
        return printDone(`${startWorks} The cluster was not asked: name it with --server.`, { problems }, []);
    }
    api.waitsForStart = false;
    const isTimeoutGiven = command.getOptionValueSourceWithGlobals("timeout") !== "default";
    const examined = examine(connection, isTimeoutGiven ? "timeout" : "longer");
    const caller = ownRights(api);
    let unread = "";
    // A member that starts, is overloaded or lacks the token refuses lists. The cluster's problem is the finding then.
    const orNone = async (error: unknown): Promise<readonly never[]> => {
      const isUnavailable = error instanceof CommandFailure && error.exitCode === exitCodes.unavailable;
      const seen = await examined;
      const isExplained =
        seen.cluster.leader === null ||
        (isUnavailable && seen.problems.some(needsAttention)) ||
        seen.problems.some(({ code }) => code === "token_refused");
      if (!(error instanceof CommandFailure) || !isExplained) throw error;
      unread = " Not all services could be read.";
      return [];
    };
    const [{ cluster, problems: ofCluster, comparison, load, isOutside, relayed }, services, ofTeams] =
      await Promise.all([
        examined,
        examineServices(api, namespace).catch(orNone),
        caller.then((rights) => examineTeams(api, rights)),
      ]);
    const isUnasked = ({ code }: Verdict): boolean => code === "member_not_reached";
    const notAsked = ofCluster.filter(isUnasked).flatMap(({ member }) => member ?? []);
    const general = [...(await nameLargestUsers(api, ofCluster)), ...ofTeams].filter(
      (one) => !isUnasked(one),
    );
    const agents = await examineAgents(api, services).catch(orNone);
    const ofLinks = await differencesOf(api, services).catch(orNone);
    const unexplained = services.filter((one) => !isExplainedByAgents(one, agents));
    // It waits for every member, and a member that does not respond is the finding then.
    const isWhole = cluster.members.every(({ reachable }) => reachable);
    const access = isWhole ? await examineAccess(api, await caller) : null;
    const { openAccess = [], unsure = "" } = access ?? {};
    const ofInstances = await examineInstances(api, services).catch(orNone);
    // These wait for every member too.
    const splits = isWhole
      ? await doubtfulSplits(
          api,
          ofInstances.flatMap(({ split }) => split ?? []),
        )
      : [];
    const problems = worstFirst([
      ...withServices([...general, ...problemsOfAgents(agents)], cluster, unexplained, Date.now()),
      ...(access?.problems ?? []),
      ...ofInstances.flatMap((one) => one.problems),
    ]);
    const ofAgents = agents.length === 0 ? "" : `, ${counted(agents.length, "agent")}`;
    const looked = `Looked at ${counted(cluster.members.length, "member")}${ofAgents} and ${servicesInWords(services)}.${unread}`;
    const isServerTyped = command.getOptionValueSourceWithGlobals("server") === "cli";
    const server = isServerTyped
      ? `\n\nThese commands need --server ${connection.servers.join(",")} too.`
      : "";
    const consoleUrl = isOutside
      ? connection.servers[0]
      : cluster.members.find(({ id }) => id === cluster.member)?.clientUrl;
    const { remarks, notCompared } = comparison;
    const unconfirmed = isToleranceUnknown(cluster) ? unconfirmedInWords(cluster) : "";
    const hasReservations = [
      ofLinks,
      relayed,
      notAsked,
      splits,
      remarks,
      notCompared,
      unsure,
      unconfirmed,
    ].some(({ length }) => length > 0);
    const text =
      problems.length === 0
        ? `${looked} ${hasReservations ? "Found no problem." : "All is well."}`
        : `${looked}\n${inWords(problems, consoleUrl)}${server}`;
    const paragraphs = [
      text,
      member.length === 0 ? "" : startWorks,
      ...remarks.map((one) => `Remark: ${explained(one, consoleUrl)}`),
      notCompared.join("\n"),
      unconfirmed,
      relayedInWords(relayed, cluster),
      notAskedInWords(notAsked, cluster),
      services.length > lookedAtMax
        ? `Overrides and traffic splits were checked for ${lookedAtMax} of the services.`
        : "",
      unsure,
      ...splits.map(splitInWords),
      ...ofLinks,
      learnersInWords(cluster),
      ...[...load].map(([member, requests]) => requestsInWords(member, requests)),
      ...openAccess.map(({ state, advice }) => `${state}\n${advice}`),
    ];
    const learners = cluster.members.filter(({ voter }) => !voter).map(({ id }) => id);
    const json = {
      members: cluster.members.length,
      services: services.length,
      ...(agents.length > 0 && { agents: agents.length }),
      problems,
      ...(remarks.length > 0 && { remarks }),
      ...(notCompared.length > 0 && { notCompared }),
      ...(relayed.length > 0 && { relayed }),
      ...(notAsked.length > 0 && { notAsked }),
      ...(unsure !== "" && { unsureOfCredentials: true }),
      ...(splits.length > 0 && { splits: splits.map(({ doubts: _, ...split }) => split) }),
      ...(learners.length > 0 && { learners }),
      ...(load.size > 0 && { requests: Object.fromEntries(load) }),
    };
    printDone(
      paragraphs.filter((one) => one !== "").join("\n\n"),
      openAccess.length === 0 ? json : { ...json, openAccess },
      [...new Set(problems.map(({ code }) => code))],
    );
    // Holds may be off for good, and an exit status that is always 1 would hide every other problem.
    if (problems.some(({ code }) => code !== "holds_off")) throw new CommandFailure(exitCodes.failed, "");
  });
}

async function doubtfulSplits(api: Api, splits: readonly SplitService[]) {
  const examined = await Promise.all(
    splits.map(async (one) => ({ ...one, ...(await examineSplit(api, one)) })),
  );
  return examined.filter(({ doubts }) => doubts.length > 0);
}

function splitInWords(split: SplitService & { readonly doubts: readonly string[] }): string {
  return [`The traffic split of ${titleOf(split)} may miss its target.`, ...split.doubts].join("\n");
}

function relayedInWords(ids: readonly string[], { member }: Cluster): string {
  if (ids.length === 0) return "";
  return `Asked through ${member}, because the members' own addresses do not work from here: ${ids.join(", ")}.\nIf clients should reach them from here, check the firewall and --advertise.`;
}

function notAskedInWords(ids: readonly string[], { platform }: Cluster): string {
  if (ids.length === 0) return "";
  const where = platform === "kubernetes" ? "in a pod, with kubectl exec" : "in the members' network";
  return `Not asked, because the members' own addresses do not work from here: ${ids.join(", ")}. The cluster hears from them.\nTo check their readiness, certificates, backups, tokens and gateways too, run this command ${where}.`;
}

function inWords(problems: readonly Verdict[], consoleUrl: string | undefined): string {
  const seen = new Map<Code, number>();
  const shown = problems.filter(({ code }) => {
    const alike = seen.get(code) ?? 0;
    seen.set(code, alike + 1);
    return alike < shownOfEachCode;
  });
  const lines = shown.map((one, index) => `\n${index + 1}. ${explained(one, consoleUrl)}`);
  const more = problems.length - shown.length;
  if (more > 0) lines.push(`\nAnd ${more} more with the same codes. To list all: ${rollcall} doctor -o json`);
  return lines.join("\n");
}

function explained({ code, problem, advice }: Verdict, consoleUrl: string | undefined): string {
  const manual = consoleUrl === undefined ? "" : `\n   Manual: ${consoleUrl}/${helpAddress(code)}`;
  return `${problem}\n   ${advice}${manual}`;
}

const help = `
The worst problem comes first, each with a link to the manual. The exit status is 1 if there is a problem.
Remarks follow on differences between members that may be deliberate: gateways, and voters on one host.
Notes follow on learners, on members that are out of reach from here, on the busiest clients, on consumers that may not
follow a traffic split, and on clients without a token or without TLS. Neither changes the exit status.
With --timeout, each member gets that long to respond.

Before an upgrade, run the new release on each member's machine, with the member's variables. It then asks the cluster
only if --server or ROLLCALL_SERVER names it:
  ${rollcall} doctor -- serve --config /etc/rollcall/rollcall.json`;
