/**
 * The rules for names. Names of members and namespaces are short and plain. Names of services and instances come from
 * programs that were written for other registries, so any printable text will do.
 */

import { hasAtMost } from "./characters.ts";

export const nameRule = "1-128 characters of A-Z a-z 0-9 . _ : @ -, starting with a letter or digit" as const;

const namePattern = /^[A-Za-z0-9][A-Za-z0-9._:@-]{0,127}$/;

export function isName(text: string): boolean {
  return namePattern.test(text);
}

export const serviceNameChars = 512;
export const serviceNameRule = `1-${serviceNameChars} printable characters, other than . and ..` as const;

/** Everything but control characters and line breaks. URLs drop `.` and `..` from a path. */
export const serviceNamePattern = /^(?!\.{1,2}$)[^\p{Cc}\p{Zl}\p{Zp}]+$/u;

/** For services and for the ids of instances. Every name by `isName` is one of these. */
export function isServiceName(text: string): boolean {
  return hasAtMost(serviceNameChars, text) && serviceNamePattern.test(text) && text.isWellFormed();
}

/** Joins names so that no two lists give the same text. A name without `/` and `%` stays as it is. */
export function joinNames(first: string, ...others: readonly string[]): string {
  let joined = escaped(first);
  for (const name of others) joined += `/${escaped(name)}`;
  return joined;
}

function escaped(name: string): string {
  // Few names have either, and each registration makes several keys.
  if (!name.includes("/") && !name.includes("%")) return name;
  return name.replaceAll(/[%/]/g, encodeURIComponent);
}

export function splitNames(joined: string): string[] {
  const names = joined.split("/");
  return joined.includes("%") ? names.map((name) => decodeURIComponent(name)) : names;
}

/** Order of names and keys: by UTF-16 code unit, equal on every machine whatever its locale. */
export function compareText(left: string, right: string): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}
