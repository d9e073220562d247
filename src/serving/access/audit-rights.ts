/** Which entries of the audit trail a token may read. */

import { anonymousName } from "../../base/lib/anonymous.ts";
import { kindOfAction } from "../../base/lib/audit.ts";
import { splitNames } from "../../base/lib/names.ts";
import type { AuditEntry } from "../../state/administration/view.ts";
import type { Caller } from "../contract.ts";
import { clusterResource, Rights, serviceResource, withoutFirstSlash, type Resource } from "./rights.ts";

const auditResource: Resource = { kind: "audit", namespace: null, name: "" };

/**
 * Auditors and operators read everything. A team reads the entries about its token, and about the resources that it may
 * change. Throws `forbidden` for a token that may change nothing.
 */
export function auditFilterOf(caller: Caller): (entry: AuditEntry) => boolean {
  const { rights, name } = caller;
  if (rights.may("read", auditResource) || rights.may("operate", clusterResource)) return () => true;
  const changing = rights.grants.filter(({ right }) => right === "write" || right === "operate");
  // Entries name tokens and addresses.
  if (changing.length === 0 || name === anonymousName) caller.must("read", auditResource);
  const own = new Rights(changing);
  return (entry) => {
    const { action, subject } = entry;
    if (kindOfAction[action] === "tokens") return subject === name;
    if (kindOfAction[action] === "logins") return entry.by === name;
    if (action.startsWith("quota.")) return subject === `token:${name}`;
    if (subject.endsWith("*") && /^\d+ keys$/.test(entry.detail)) {
      const many = resourceOf(entry, subject.slice(0, -1));
      return many !== null && own.prefixesWithin(many).length > 0;
    }
    // The grant `keys:shop/` covers the node /shop itself.
    const isNode = action.startsWith("key.") && subject.startsWith("zookeeper:");
    const resource = resourceOf(entry, isNode ? `${subject}/` : subject);
    return resource !== null && own.sees(resource);
  };
}

/** Null for an entry about the cluster. */
function resourceOf({ action }: AuditEntry, subject: string): Resource | null {
  const [about = ""] = action.split(".");
  if (about === "key")
    return { kind: "keys", namespace: null, name: withoutFirstSlash(subject.replace(/^[a-z]*:?/, "")) };
  if (!["configuration", "service", "override", "instance"].includes(about)) return null;
  // A long subject was cut, perhaps within an escape.
  const [namespace = "", second = "", dataId = ""] = splitNames(subject.replace(/%(?!25|2F).*$/, ""));
  if (about === "configuration") return { kind: "configurations", namespace, name: dataId };
  return serviceResource({ namespace, service: second });
}
