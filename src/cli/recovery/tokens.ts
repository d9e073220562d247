/** Which of a backup's tokens work after a restore. Any of them may have been revoked since the backup was made. */

import { existsSync } from "node:fs";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { collectGarbage } from "../../cluster/runtime/memory.ts";
import {
  readLaterAccess,
  type Access,
  type TokenChoice,
} from "../../cluster/storage/disaster/later-access.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { dataOf, type Source } from "./sources.ts";

export interface TokenOptions {
  readonly keepTokens?: string;
  readonly tokensFrom?: string;
}

const afterEveryEntry = { term: Number.MAX_SAFE_INTEGER, index: 0 };

/** Null if there is nothing to choose. Throws unless a later state or the operator says which tokens still count. */
export async function chooseTokens(
  backup: Source,
  saved: Access,
  ownFolder: string,
  { keepTokens, tokensFrom = ownFolder }: TokenOptions,
): Promise<TokenChoice | null> {
  const names = namesIn(saved);
  // Another member's data may revoke some of `all`, but must not add to a list.
  if (keepTokens === "all") return { access: saved, knownAt: null };
  if (keepTokens !== undefined) return { access: named(saved, keepTokens), knownAt: afterEveryEntry };
  if (names.length === 0) return null;
  const later = await readLaterAccess(backup, existsSync(tokensFrom) ? dataOf(tokensFrom) : tokensFrom);
  collectGarbage();
  if (typeof later !== "string") return later;
  throw new CommandFailure(
    exitCodes.conflict,
    `Nothing was changed. These tokens of the backup may have been removed, rotated or changed since:
  ${someOf(names)}
No later state can tell, because ${later}.
Name those that may work again: --keep-tokens NAME,NAME, or all, or none. Or name a member's later data folder: --tokens-from FOLDER`,
  );
}

function namesIn({ tokens, anonymous }: Access): readonly string[] {
  return [...tokens.map(({ name }) => name), ...(anonymous === null ? [] : [anonymousName])];
}

function named(saved: Access, list: string): Access {
  const kept = list === "none" ? [] : list.split(",").map((name) => name.trim());
  const names = namesIn(saved);
  const unknown = kept.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new CommandFailure(
      exitCodes.usage,
      `--keep-tokens names "${unknown}", which the backup lacks. It has ${someOf(names) || "no tokens"}.`,
    );
  const tokens = saved.tokens.filter(({ name }) => kept.includes(name));
  return { tokens, anonymous: kept.includes(anonymousName) ? saved.anonymous : null };
}

const namesShown = 20;

export function someOf(names: readonly string[]): string {
  const more = names.length > namesShown ? `, and ${names.length - namesShown} more` : "";
  return names.slice(0, namesShown).join(", ") + more;
}
