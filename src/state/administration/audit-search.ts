/** Finds entries of the audit trail by the words that a person sees in their rows. */

import { detailInWords } from "../../base/lib/audit.ts";
import { authorInWords } from "../../base/lib/person.ts";
import type { AuditEntry } from "./view.ts";

/** An entry must have every word, in any case. A word after `by:` must be in the name of its token or its person. */
export function auditSearch(search: string): (entry: AuditEntry) => boolean {
  const byPattern = /(?<!\S)by:\s*(\S*)/gi;
  const authors = [...search.matchAll(byPattern)].map(([, name]) => name!.toLowerCase());
  const words = [...new Set(search.replace(byPattern, "").match(/\S+/g))];
  if (authors.length + words.length === 0) return () => true;
  return (entry) => {
    const [author, row] = [authorOf(entry).toLowerCase(), rowOf(entry).toLowerCase()];
    return (
      authors.every((name) => author.includes(name)) &&
      words.every((word) => row.includes(word.toLowerCase()) || isAmongMany(word, entry.subject))
    );
  };
}

function authorOf({ by, person }: AuditEntry): string {
  return [by, person?.id, person?.name].join(" ");
}

function rowOf(entry: AuditEntry): string {
  const { action, subject, detail, by, person, address, protocol } = entry;
  const author = authorInWords(by, person);
  // With the console's separator, so that a text that is copied from a row finds it.
  return [action, subject, detailInWords({ action, detail }), author, address, protocol].join(" · ");
}

/** Whether an entry for many keys, such as `etcd:/jobs/*`, covers this key. The store may be left out. */
export function isAmongMany(key: string, subject: string): boolean {
  if (!subject.endsWith("*")) return false;
  const prefix = subject.slice(0, -1);
  return key.startsWith(prefix) || key.startsWith(prefix.replace(/^[a-z]+:/, ""));
}
