/** Who has which version of a configuration: `configurations listeners`, and the wait of `configurations put`. */

import { setTimeout } from "node:timers/promises";
import { backoffMs } from "../../base/lib/backoff.ts";
import {
  configurationPath,
  listenersInWords,
  listenerVersionInWords,
  type ConfigurationName,
  type ListenerList,
} from "../../api/configurations.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { namedNamespace, queryString } from "../../client/cluster/paths.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";

/** Each request goes to every member, so the pauses grow. */
const pauseBounds = { firstMs: 50, maxMs: 500 };
const namedMax = 10;

function listenersOf(
  { api, namespace }: Context,
  name: ConfigurationName,
  limit: number,
): Promise<ListenerList> {
  const query = queryString({ namespace: namedNamespace(namespace), limit, consistency: "linearizable" });
  return api.get<ListenerList>(`${configurationPath(name)}/listeners${query}`);
}

export async function printListeners(
  context: Context,
  name: ConfigurationName,
  limit: number,
): Promise<void> {
  const list = await listenersOf(context, name, limit);
  context.printTable({
    rows: list.listeners,
    columns: [
      { title: "ADDRESS", of: ({ address }) => address, isName: true },
      { title: "VERSION", of: listenerVersionInWords },
      { title: "APPLICATION", of: ({ application }) => application },
      { title: "TOKEN", of: ({ token }) => token },
      { title: "MEMBER", of: ({ member }) => member },
      {
        title: "REPORTED",
        of: ({ reportedAt }) => `${timeInWords(Math.max(0, Date.now() - reportedAt))} ago`,
      },
      { title: "CLIENT", of: ({ client }) => client },
    ],
    json: list,
  });
  if (list.total > limit) note(`These are the first ${limit}. --limit shows more.`);
  const summary = listenersInWords(list, "the present version");
  if (list.allCurrent === null) throw new CommandFailure(exitCodes.failed, summary);
  note(list.md5 === "" ? `${name.group}/${name.dataId} does not exist.` : summary);
}

/** Resolves when all listeners have the content with this MD5, which has just been published. */
export async function awaitListeners(
  context: Context,
  name: ConfigurationName,
  md5: string,
  waitMs: number,
): Promise<ListenerList> {
  const published = `${name.group}/${name.dataId} was published`;
  const endMs = performance.now() + waitMs;
  for (let attempts = 1; ; attempts += 1) {
    const found = await listenersOf(context, name, namedMax).catch((error: unknown) => {
      if (error instanceof CommandFailure) return error;
      throw error;
    });
    const leftMs = endMs - performance.now();
    if (found instanceof CommandFailure) {
      // The request's own exit status would say that nothing was changed.
      if (found.exitCode !== exitCodes.unavailable || leftMs <= 0)
        throw failure(`${published}, but its listeners are not known. ${found.message}`);
    } else if (found.md5 !== md5) throw failure(`${published}, but has been changed again since.`);
    else if (found.allCurrent === true) return found;
    else if (leftMs <= 0)
      throw failure(`${published}, but the wait of ${timeInWords(waitMs)} is over. ${lateInWords(found)}`);
    await setTimeout(Math.min(backoffMs(attempts, pauseBounds), leftMs));
  }
}

function failure(message: string): CommandFailure {
  return new CommandFailure(exitCodes.failed, message);
}

function lateInWords(list: ListenerList): string {
  const summary = listenersInWords(list, "this version");
  const late = list.listeners
    .filter(({ back }) => back !== 0)
    .map(({ address, application }) => (application === null ? address : `${address} (${application})`));
  const more = list.total - list.current - late.length;
  return late.length === 0
    ? summary
    : `${summary} Behind: ${late.join(", ")}${more > 0 ? `, and ${more} more` : ""}.`;
}
