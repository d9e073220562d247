/** `rollcall links reverse`: hands the persistent keys over to the other side, and returns when the link has turned. */

import { whyNotWorking, type KeysDirection, type Link } from "../../api/diagnosis/links.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { clock, sleep } from "../../client/lib/clock.ts";
import { storeKeysDirection } from "../../links/record.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import type { Api } from "../requests/api.ts";
import { recordWithKeys, withLink } from "./link-process.ts";
import { answerMs, ask, existingLink } from "./link-status.ts";

export interface ReverseOptions {
  readonly direction?: KeysDirection;
  readonly partial?: true;
  readonly force?: true;
}

export async function reverse(context: Context, name: string, options: ReverseOptions): Promise<void> {
  const { api } = context;
  const link = await existingLink(api, name);
  await withLink(context, name, async ({ registry }, signal) => {
    const { settings, keysDirection: before } = await recordWithKeys(registry, name, signal);
    const keysDirection = options.direction ?? (before === "in" ? "out" : "in");
    if (keysDirection !== before) {
      if (!options.force) await check(api, link, keysDirection, options);
      await storeKeysDirection(registry, name, keysDirection, signal, options.force);
    }
    const turned = await untilTurned(api, name, keysDirection, signal);
    // The link no longer reports some of these once the copies have become the originals.
    const samples = [link, turned].flatMap(({ report }) => [report?.notes, report?.acknowledged]);
    const notes = samples.flatMap((sample) => sample?.items.map(({ id, why }) => [id, why] as const) ?? []);
    for (const [id, why] of new Map(notes)) note(`warning: ${id}: ${why.replace(/\.$/, "")}.`);
    if (options.force && notes.length > 0)
      note(
        "warning: Keys that only the new source has are copied now. Keys with different values stay as they are.",
      );
    if (turned.state !== "copying")
      for (const why of whyNotWorking(turned, Date.now())) note(`warning: ${why}`);
    const [from, to] =
      keysDirection === "out" ? ["this cluster", settings.url] : [settings.url, "this cluster"];
    const isWorking = turned.state !== "stopped" && turned.state !== "stale";
    const sentence = isWorking
      ? `Persistent keys are ${keysDirection === before ? "already" : "now"} copied from ${from} to ${to}.`
      : `Persistent keys will be copied from ${from} to ${to} when the link works again.`;
    if (!isWorking && !options.force) throw new CommandFailure(exitCodes.failed, sentence);
    context.printDone(sentence, { name, keysDirection });
  });
}

/** Throws unless the writers would find at their new registry what they had at the former one. */
async function check(api: Api, link: Link, direction: KeysDirection, options: ReverseOptions): Promise<void> {
  const isSurveyed = direction === "out" && !options.partial && whyNotComparable(link) === null;
  const uncopied = isSurveyed ? await uncopiedKeys(api, link) : null;
  // Last, because a survey may take long.
  const doubt = await doubtAboutKeys(api, link);
  if (doubt !== null)
    throw new CommandFailure(
      exitCodes.conflict,
      `The persistent keys of both sides are not known to be equal. ${doubt} See more: ${rollcall} links status ${link.name}`,
    );
  if (uncopied === null) return;
  throw new CommandFailure(
    exitCodes.conflict,
    `Nothing was reversed. ${uncopied} Restart the link with --keys for them too, or add --partial to leave them there.`,
  );
}

/** A sentence about the keys that only the other registry has, or null. Warns of what the link could not see. */
async function uncopiedKeys(api: Api, link: Link): Promise<string | null> {
  const survey = await ask(api, link, "survey");
  if (typeof survey === "string") return `The other registry may have keys that are not copied. ${survey}`;
  for (const what of [...survey.unknown, ...survey.caveats]) note(`warning: not known: ${what}`);
  const { total, items } = survey.left.uncopied;
  if (total === 0) return null;
  return `This cluster lacks ${counted(total, "persistent key")} of the other registry, such as ${items.slice(0, 5).join(", ")}.`;
}

/** Copying does not matter here: the comparison is newer than the report. */
function whyNotComparable(link: Link): string | null {
  if (link.state === "stopped" || link.state === "stale" || link.report?.missingRights?.length)
    return whyNotWorking(link, Date.now()).join(" ");
  return link.report?.missingRights === null ? "The link has not tested its rights yet." : null;
}

/** Null if the link has just found them equal. */
async function doubtAboutKeys(api: Api, link: Link): Promise<string | null> {
  const answer = whyNotComparable(link) ?? (await ask(api, link, "comparison"));
  if (typeof answer === "string") return answer;
  if ("failure" in answer) return `They could not be compared: ${answer.failure}.`;
  return answer.differences === 0 ? null : `They have ${counted(answer.differences, "difference")}.`;
}

/** Until the link follows the new source, or cannot work at all. Before that, it would undo or miss a deletion. */
async function untilTurned(
  api: Api,
  name: string,
  direction: KeysDirection,
  signal: AbortSignal,
): Promise<Link> {
  for (const giveUpAt = clock.now() + answerMs; clock.now() < giveUpAt; await sleep(clock, 100, signal)) {
    const link = await existingLink(api, name);
    const { report, standbys, state } = link;
    if (report === null && standbys === 0) return link;
    const flow = report?.flows.find((one) => one.name === `keys ${direction}`);
    if (flow === undefined) continue;
    if (state === "stale" || (flow.pending !== null && report?.missingRights !== null)) return link;
  }
  throw new CommandFailure(
    exitCodes.failed,
    `The direction is stored, but the link has not turned within ${timeInWords(answerMs)}. Keep the writers paused, and run: ${rollcall} links reverse ${name} --direction ${direction}`,
  );
}
