/** `rollcall links status`: reads what links have registered of themselves, and asks them questions. */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { clock } from "../../client/lib/clock.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { parallelMax } from "../instances/many.ts";
import { inParallel } from "../../client/lib/in-parallel.ts";
import { instancePath, instancesPath } from "../../client/cluster/paths.ts";
import type { ServiceJson } from "../../api/types.ts";
import { isLinkName } from "../../links/settings.ts";
import type { ServiceList } from "../../client/types.ts";
import {
  answerIn,
  linkOf,
  recordId,
  remainsInSurvey,
  type Answers,
  type Question,
  type Survey,
  nothingRemains,
  obstaclesOf,
  type Link,
  type Sample,
} from "../../api/diagnosis/links.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Api } from "../requests/api.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { asText, type Column } from "../output/output.ts";
import { allServices } from "../requests/registry.ts";

export async function instancesOf(api: Api, name: string): Promise<ServiceList["instances"]> {
  return (await api.get<ServiceList>(`${instancesPath(linksNamespace, name)}?status=any`)).instances;
}

async function readLink(api: Api, name: string): Promise<Link | null> {
  return linkOf(name, await instancesOf(api, name));
}

/** A large ZooKeeper takes a while. */
export const answerMs = 300_000;

/** The answer of the working process, or the reason why there is none. `links/questions.ts` is the other end. */
export async function ask<Asked extends Question>(
  api: Api,
  { name }: Link,
  question: Asked,
): Promise<NonNullable<Answers[Asked]> | string> {
  const path = instancePath({ namespace: linksNamespace, service: name, id: recordId });
  let asked;
  try {
    asked = await api.write<{ revision: number }>("PATCH", path, { metadata: { [question]: randomUUID() } });
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.unauthorized) throw error;
    return `Only a token that may write the link's record can make it look: --write ${linksNamespace}/services=${name}`;
  }
  for (const giveUpAt = clock.now() + answerMs; clock.now() < giveUpAt; await sleep(200)) {
    const instances = await instancesOf(api, name);
    const answer = answerIn(instances, question);
    if (answer !== undefined && answer.revision >= asked.revision) return answer;
    if (!linkOf(name, instances)?.report) return "The link's process has stopped.";
  }
  return `The link has not finished looking within ${timeInWords(answerMs)}.`;
}

/** It reads the whole old registry, so it is asked only when the link knows of nothing else that is left. */
async function surveyOf(api: Api, link: Link): Promise<Survey | null> {
  const left = link.report?.left;
  if (!left || obstaclesOf(link, Date.now()).length > 0) return null;
  const answer = await ask(api, link, "survey");
  return typeof answer === "string" ? { left, unknown: [answer], caveats: [] } : answer;
}

export async function existingLink(api: Api, name: string): Promise<Link> {
  const link = await readLink(api, name);
  if (link?.report && !link.report.comparesBothWays)
    throw new CommandFailure(
      exitCodes.conflict,
      `The process of the link ${name} runs a release before 1.4.0. Restart it with this release.`,
    );
  if (link !== null) return link;
  throw new CommandFailure(exitCodes.notFound, `There is no link ${name}. To list them: ${rollcall} links`);
}

/** A sentence for each of these links whose acknowledged keys differ. */
export async function differencesOf(api: Api, services: readonly ServiceJson[]): Promise<readonly string[]> {
  const own = services.filter(({ namespace, name }) => namespace === linksNamespace && isLinkName(name));
  const links = await inParallel(own, ({ name }) => readLink(api, name), parallelMax);
  return links.flatMap((link) =>
    link?.state === "keys differ"
      ? `The link ${link.name} has acknowledged keys that differ. To list them: ${rollcall} links status ${link.name}`
      : [],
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

const none = { total: 0, items: [] };

export async function showLink({ api, style, printDone }: Context, name: string): Promise<void> {
  const link = await existingLink(api, name);
  const { url, state, standbys, report } = link;
  const survey = await surveyOf(api, link);
  const open = survey === null ? obstaclesOf(link, Date.now()) : remainsInSurvey(survey);
  const table = <Row>({ total, items: rows }: Sample<Row>, ...columns: Column<Row>[]): string => {
    const more = total > rows.length ? `\nAnd ${total - rows.length} more.` : "";
    return total === 0 ? "" : asText({ rows, columns, json: null }, { ...style, format: "table" }) + more;
  };
  const parts = [`${name}: ${url}, ${state}, ${standbys === 0 ? "no standby" : `${standbys} standing by`}.`];
  if (report !== null) {
    const { flows, notes, acknowledged, foreign = none } = report;
    const left = survey?.left ?? report.left;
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
      state === "incomplete" && !report.missingRights?.length
        ? `To accept these, and be alerted only to new ones: ${rollcall} links acknowledge ${name}${notes.items.some(({ keyDigest }) => keyDigest !== undefined) ? " KEY" : ""}`
        : "",
      table(
        acknowledged,
        { title: "ACKNOWLEDGED", of: ({ id }) => id },
        { title: "WHY", of: ({ why }) => why },
      ),
      table(
        foreign,
        { title: "COPIES OF ANOTHER LINK", of: ([mark]) => mark },
        { title: "SERVICE", of: ([, service]) => service },
      ),
      foreign.total === 0
        ? ""
        : `If that link is gone, remove its copies: ${rollcall} links clean ${name} MARK`,
    );
    if (left !== null)
      parts.push(
        table(
          left.services,
          { title: "SERVICE", of: ([service]) => service },
          { title: "PROVIDERS LEFT", of: ([, count]) => count },
        ),
        table(left.readers ?? none, { title: "STILL READING", of: (key) => key }),
        table(left.leased, { title: "HELD BY A CLIENT", of: (key) => key }),
        table(left.uncopied, { title: "ONLY AT THE OLD REGISTRY", of: (key) => key }),
      );
  }
  if (open.length > 0) parts.push(open.map((sentence) => `! ${sentence}`).join("\n"));
  if (report?.left && survey === null)
    parts.push("The link looks at the rest of the old registry when these are settled.");
  if (survey !== null && open.length === 0) parts.push(nothingRemains);
  for (const caveat of survey?.caveats ?? []) parts.push(`The link cannot know: ${caveat}`);
  printDone(parts.filter((part) => part !== "").join("\n\n"), { ...link, survey, open }, [name]);
  if (open.length > 0) throw new CommandFailure(exitCodes.failed, "");
}
