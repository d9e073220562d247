/** `rollcall links acknowledge`: copies the digests of a link's notes from its process' registration into its record. */

import { setTimeout as sleep } from "node:timers/promises";
import {
  acknowledgedMax,
  acknowledgementsIn,
  howToSettle,
  linkOf,
  recordId,
  whyNotWorking,
} from "../../api/diagnosis/links.ts";
import { counted } from "../../base/lib/in-words.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { clock } from "../../client/lib/clock.ts";
import { instancePath } from "../../client/cluster/paths.ts";
import type { Api } from "../requests/api.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { existingLink, instancesOf } from "./link-status.ts";

/** Long enough for a standby to take over. */
const confirmMs = 15_000;

async function store(api: Api, name: string, digests: readonly string[]): Promise<void> {
  const path = instancePath({ namespace: linksNamespace, service: name, id: recordId });
  await api.write("PATCH", path, { metadata: { acknowledged: digests.join(",") } });
}

/** `keys`: persistent keys that differ. Without any, all other notes are acknowledged. */
export async function acknowledge(
  { api, printDone }: Context,
  name: string,
  keys: readonly string[],
): Promise<void> {
  const link = await existingLink(api, name);
  const refusal = (why: string) => new CommandFailure(exitCodes.conflict, `Nothing was acknowledged. ${why}`);
  if (
    link.report === null ||
    link.state === "stale" ||
    link.report.flows.some(({ pending }) => pending === null)
  )
    throw refusal(whyNotWorking(link, Date.now()).join(" "));
  const { stored, open } = acknowledgementsIn(await instancesOf(api, name));
  const { notes, acknowledged: known } = link.report;
  const named = keys.flatMap((key) => {
    const digest = notes.items.find(({ id, keyDigest }) => id === key && keyDigest)?.keyDigest;
    if (digest !== undefined) return digest;
    if (known.items.some(({ id }) => id === key)) return [];
    throw new CommandFailure(
      exitCodes.notFound,
      `Nothing was acknowledged. ${rollcall} links status ${name} does not list ${key} as a key that differs.`,
    );
  });
  const digests = new Set([...stored, ...(keys.length === 0 ? open : named)]);
  if (digests.size > acknowledgedMax)
    throw refusal(
      `A link keeps ${acknowledgedMax} acknowledgements. Withdraw the old ones with --clear, or copy less with --exclude and --keys.`,
    );
  await store(api, name, [...digests]);

  for (const giveUpAt = clock.now() + confirmMs; clock.now() < giveUpAt; await sleep(200)) {
    const instances = await instancesOf(api, name);
    const { acknowledged, missingRights, notes: rest } = linkOf(name, instances)?.report ?? {};
    const different = rest?.items.filter(({ keyDigest }) => keyDigest !== undefined) ?? [];
    const waiting = [...acknowledgementsIn(instances).open, ...different.map(({ keyDigest }) => keyDigest!)];
    if (acknowledged === undefined || waiting.some((one) => digests.has(one))) continue;
    const lines = [
      `The link ${name} has ${counted(acknowledged.total, "acknowledged difference")}. To list them: ${rollcall} links status ${name}`,
      ...(missingRights ?? []).map((sentence) => `! A missing right cannot be acknowledged. ${sentence}`),
    ];
    printDone(lines.join("\n"), { name, acknowledged, missingRights });
    const left = different.filter(({ id }) => keys.length === 0 || keys.includes(id));
    if (left.length === 0) return;
    throw new CommandFailure(
      exitCodes.conflict,
      `Not acknowledged: ${left.map(({ id }) => id).join(", ")}. A key that differs is acknowledged by name, and only for its present values: ${rollcall} links acknowledge ${name} KEY. ${howToSettle(name)}`,
    );
  }
  throw new CommandFailure(
    exitCodes.failed,
    `The acknowledgement is stored, but the link has not confirmed it. See why: ${rollcall} links status ${name}`,
  );
}

export async function clearAcknowledged({ api, printDone }: Context, name: string): Promise<void> {
  await existingLink(api, name);
  await store(api, name, []);
  printDone(`Withdrew the acknowledgements of the link ${name}.`, { name });
}
