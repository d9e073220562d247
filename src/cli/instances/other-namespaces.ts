/** A command covers one namespace, but its reader may take the result for the whole machine or registry. */

import { counted } from "../../base/lib/in-words.ts";
import { isReserved } from "../../base/lib/reserved.ts";
import type { Context } from "../context.ts";
import { CommandFailure } from "../exit-codes.ts";
import { namespaceNames } from "../requests/registry.ts";

const namedMax = 10;

type Find = (
  namespaces: readonly string[],
) => Promise<readonly { readonly namespace: string; readonly name: string }[]>;

/**
 * Names what `find` finds in the other namespaces; empty if it finds nothing. `noun`: what one of the findings is, such as
 * "unhealthy service".
 */
export async function findInOthers(
  { api, namespace: own }: Context,
  noun: string,
  find: Find,
): Promise<string> {
  const others = (await namespaceNames(api, own)).filter((name) => name !== own && !isReserved(name));
  const found = await find(others);
  if (found.length === 0) return "";
  const lines = [...Map.groupBy(found, ({ namespace }) => namespace)].map(
    ([namespace, some]) => `${namespace}: ${firstOf(some.map(({ name }) => name)).join(", ")}`,
  );
  const count = `Other namespaces have ${counted(found.length, noun)}. To include them, add --all-namespaces.`;
  return [count, ...firstOf(lines)].join("\n  ");
}

/** The same as a warning below a list. */
export async function warningOnOthers(context: Context, noun: string, find: Find): Promise<string> {
  const found = await findInOthers(context, noun, find).catch((error: unknown) => {
    if (!(error instanceof CommandFailure)) throw error;
    return `The others could not be read: ${error.message}`;
  });
  return found && `warning: this covers only the namespace ${context.namespace}. ${found}`;
}

function firstOf(texts: readonly string[]): readonly string[] {
  const more = texts.length - namedMax;
  return more > 0 ? [...texts.slice(0, namedMax), `and ${more} more`] : texts;
}
