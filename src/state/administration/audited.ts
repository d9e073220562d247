/**
 * Which changes the audit trail records. Instances are not among them: the history of their service has those. Neither
 * are keys with a lease, which are registrations and locks, unless another token deletes them.
 */

import { anonymousName } from "../../base/lib/anonymous.ts";
import type { Key, KeyChange, Operation } from "../keyspace/model.ts";
import { StoredKey } from "../keyspace/stored-key.ts";
import { isUserKey, namespaceOfKey, shownKey } from "../keyspace/user-keys.ts";
import type { KeyspaceView } from "../keyspace/view.ts";
import { selectorOf, type Grant } from "../../base/lib/access-token.ts";
import type { AuditAction } from "../../base/lib/audit.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { RemoveService, SetOverride, SetSettings } from "../registry/commands.ts";
import { hasLimit } from "../common/quotas.ts";
import { administrationKinds, administrationLimits, type AdministrationCommand } from "./commands.ts";
import type { Action } from "./view.ts";

/** Whether the operation may lead to an entry, as far as the member that takes it can tell. */
export function mayBeAudited(operation: Operation, keyspace: Pick<KeyspaceView, "key">): boolean {
  if (operation.kind === "delete") return operation.end !== undefined || isUserKey(operation.name);
  if (operation.kind !== "put" || !isUserKey(operation.name)) return false;
  const present = keyspace.key(operation.name);
  return present?.lease === "" || (operation.lease ?? present?.lease ?? "") === "";
}

/** `owner`: the owner of what the sender stores. */
export function actionsOnKeys(changes: readonly KeyChange[], owner: string | null): readonly Action[] {
  const names = new Map<AuditAction, string[]>();
  for (const change of changes) {
    const { name } = (change.after ?? change.before)!;
    if (!isUserKey(name) || !isAudited(change, owner)) continue;
    const kind = namespaceOfKey(name) === null ? "key" : "configuration";
    const action = `${kind}.${change.after === null ? "delete" : "write"}` as const;
    const alike = names.get(action) ?? [];
    names.set(action, alike);
    alike.push(name);
  }
  return [...names].flatMap(([action, alike]) => {
    if (alike.length <= administrationLimits.auditedKeysPerCommand)
      return alike.map((name) => ({ action, subject: subjectOf(name), detail: "" }));
    const subject = `${alike.map(subjectOf).reduce(sharedStart)}*`;
    return [{ action, subject, detail: `${alike.length} keys` }];
  });
}

function isAudited({ before, after }: KeyChange, owner: string | null): boolean {
  if (after === null) return isLasting(before) || (before instanceof StoredKey && before.owner !== owner);
  // The end of a lease that releases its keys keeps their values.
  return (isLasting(before) || isLasting(after)) && after.value !== before?.value;
}

function isLasting(key: Key | null): boolean {
  return key?.lease === "";
}

/** A name can have a megabyte, and a part of a string keeps all of it in memory. */
function subjectOf(name: string): string {
  const { store, path } = shownKey(name.slice(0, 2 * administrationLimits.auditTextChars));
  return namespaceOfKey(name) === null ? `${store}:${path}` : path;
}

function sharedStart(left: string, right: string): string {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return left.slice(0, length);
}

/** The commands that are one action each. */
type ActionCommand = AdministrationCommand | SetSettings | SetOverride | RemoveService;

const actionKinds = new Set<string>([...administrationKinds, "setSettings", "setOverride", "removeService"]);

export function isAction(command: { readonly kind: string }): command is ActionCommand {
  return actionKinds.has(command.kind);
}

/** For a command that has succeeded. Its words are part of the state. */
export function actionOf(command: ActionCommand): Action {
  switch (command.kind) {
    case "addToken":
      return action("token.add", command.name, inWords(command.grants), lifetimeInWords(command.lifetimeMs));
    case "rotateToken":
      return action("token.rotate", command.name, `overlap ${command.overlapMs} ms`);
    case "changeToken": {
      const { name, grants, lifetime, endsPrevious } = command;
      const details = [grants && inWords(grants), lifetime && lifetimeInWords(lifetime.ms)];
      return action("token.change", name, ...details, endsPrevious ? "previous secret ended" : null);
    }
    case "removeToken":
      return action("token.remove", command.name);
    case "setAnonymous": {
      const { grants, networks } = command;
      if (grants.length === 0) return action("token.remove", anonymousName);
      const from = networks.length === 0 ? "all networks" : networks.join(", ");
      return action("token.change", anonymousName, inWords(grants), `from ${from}`);
    }
    case "setQuota": {
      const limits = (["instances", "bytes"] as const).map((unit) =>
        command[unit] === null ? null : `${command[unit]} ${unit}`,
      );
      return action(
        hasLimit(command) ? "quota.set" : "quota.remove",
        `${command.scope}:${command.name}`,
        ...limits,
      );
    }
    case "recordAction":
      return action(command.action, command.subject, command.detail);
    case "setSettings": {
      // Without their values: a check may have a secret header.
      const names = Object.entries(command.changes).flatMap(([name, value]) =>
        value === undefined ? [] : name,
      );
      return action(
        "service.settings",
        joinNames(command.namespace, command.service),
        names.sort().join(", "),
      );
    }
    case "removeService":
      return action("service.remove", joinNames(command.namespace, command.service));
    case "setOverride": {
      const subject = joinNames(command.namespace, command.service, command.id);
      const { override } = command;
      return override === null
        ? action("override.remove", subject)
        : action("override.set", subject, override.reason);
    }
  }
}

function action(name: AuditAction, subject: string, ...details: readonly (string | null)[]): Action {
  return { action: name, subject, detail: details.filter((one) => one !== null).join("; ") };
}

function inWords(grants: readonly Grant[]): string {
  return grants.map((grant) => `${grant.right} ${selectorOf(grant)}`).join(", ");
}

function lifetimeInWords(ms: number | null): string {
  return ms === null ? "does not expire" : `expires after ${ms} ms`;
}
