/**
 * Which changes the audit trail records. Instances are among them only if a login changes or removes them: the history
 * of their service has the rest. Keys that end with their lease, which are registrations and locks, are recorded only if
 * another token deletes them.
 */

import { shorten } from "../../base/lib/characters.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { linksNamespace } from "../../base/lib/link-marks.ts";
import { isInForce } from "../common/versions.ts";
import { keyRoots, type Key, type KeyChange, type Operation, type Lease } from "../keyspace/model.ts";
import { StoredKey } from "../keyspace/stored-key.ts";
import { isUserKey, namespaceOfKey, shownKey } from "../keyspace/user-keys.ts";
import type { KeyspaceView } from "../keyspace/view.ts";
import { isAuditedBefore8 } from "../legacy/administration/audit-before-8.ts";
import { selectorOf, type Grant } from "../../base/lib/access-token.ts";
import type { AuditAction } from "../../base/lib/audit.ts";
import { joinNames } from "../../base/lib/names.ts";
import type {
  ChangeHolds,
  ReleaseHeld,
  Deregister,
  RemoveService,
  SetOverride,
  SetSettings,
  Patch,
} from "../registry/commands.ts";
import { hasLimit } from "../common/quotas.ts";
import {
  administrationKinds,
  administrationLimits,
  type AdministrationCommand,
  type ExpireLogins,
  type RenewLogins,
} from "./commands.ts";
import type { Action } from "./view.ts";

/** What the choice depends on. */
interface Stored {
  readonly commandVersion: number;
  /** Null if there is no such lease. */
  atEndOf(lease: string): Lease["atEnd"] | null;
}

/** The keys of gateways that hold what users have set, by how their names begin: the actions for a write and a deletion. */
const records: readonly (readonly [string, AuditAction | null, AuditAction | null])[] = [
  [`${keyRoots.zookeeper}acl/`, "key.acl", null],
  [`${keyRoots.nacos}.deleted/`, null, "configuration.purge"],
  [`${keyRoots.nacos}.services/`, "service.settings", "service.remove"],
  [`${keyRoots.nacos}.namespaces/`, "namespace.write", "namespace.delete"],
];

function recordOf(name: string): (typeof records)[number] | undefined {
  return records.find(([start]) => name.startsWith(start));
}

/** Whether the operation may lead to an entry, as far as the member that takes it can tell. */
export function mayBeAudited(operation: Operation, stored: Stored & Pick<KeyspaceView, "key">): boolean {
  if (operation.kind !== "put" && operation.kind !== "delete") return false;
  if (operation.kind === "delete" && operation.end !== undefined) return true;
  if (!isUserKey(operation.name)) return recordOf(operation.name) !== undefined;
  if (operation.kind === "delete") return true;
  const present = stored.key(operation.name);
  if (stored.atEndOf(operation.lease ?? present?.lease ?? "") !== "delete") return true;
  return isPersistent(present, stored);
}

/** `owner`: the owner of what the sender stores. */
export function actionsOnKeys(
  changes: readonly KeyChange[],
  owner: string | null,
  stored: Stored,
): readonly Action[] {
  const summaries = new Map<AuditAction, Summary>();
  for (const [action, subject] of foundIn(changes, owner, stored)) {
    const summary = summaries.get(action);
    if (summary === undefined) summaries.set(action, { count: 1, subjects: [subject], start: subject });
    else addTo(summary, subject);
  }
  return [...summaries].flatMap(([action, { count, subjects, start }]) =>
    count === subjects.length
      ? subjects.map((subject) => ({ action, subject, detail: "" }))
      : [{ action, subject: `${start}*`, detail: `${count} keys` }],
  );
}

/** The keys with one action. */
interface Summary {
  count: number;
  /** The first ones: as many as may have an entry each. */
  readonly subjects: string[];
  /** How all subjects begin. */
  start: string;
}

function addTo(summary: Summary, subject: string): void {
  summary.count += 1;
  if (summary.count <= administrationLimits.auditedKeysPerCommand) summary.subjects.push(subject);
  summary.start = sharedStart(summary.start, subject);
}

type Found = readonly [action: AuditAction, subject: string];

/** It reads each key only once, and keeps no subjects. That saves 60 ms when 100,000 keys are deleted. */
function* foundIn(changes: readonly KeyChange[], owner: string | null, stored: Stored): Generator<Found> {
  const isByToken = isInForce("auditByToken", stored);
  const seen: Record<"user" | "others", KeyChange[]> = { user: [], others: [] };
  for (const change of changes) {
    const isOfUser = isUserKey(nameOf(change));
    seen[isOfUser ? "user" : "others"].push(change);
    if (isOfUser && (isByToken ? isAudited(change, owner, stored) : isAuditedBefore8(change, owner)))
      yield foundInUserKey(change);
  }
  if (isByToken) yield* foundInRecords(seen.others, seen.user);
}

function foundInUserKey(change: KeyChange): Found {
  const kind = namespaceOfKey(nameOf(change)) === null ? "key" : "configuration";
  return [`${kind}.${change.after === null ? "delete" : "write"}`, subjectOf(nameOf(change))];
}

/** A record that changes together with its key needs no entry of its own, such as the ACL of a new node. */
function foundInRecords(changes: readonly KeyChange[], ofUserKeys: readonly KeyChange[]): readonly Found[] {
  const found = changes.flatMap((change): Found[] => {
    const name = nameOf(change);
    const [start = "", written = null, deleted = null] = recordOf(name) ?? [];
    const action = change.after === null ? deleted : written;
    if (action === null) return [];
    return [
      [action, action === "key.acl" ? subjectOf(name) : shownPath(keyRoots.nacos + name.slice(start.length))],
    ];
  });
  if (found.length === 0) return found;
  const changed = new Set(ofUserKeys.map((change) => subjectOf(nameOf(change))));
  return found.filter(([, subject]) => !changed.has(subject));
}

function nameOf({ before, after }: KeyChange): string {
  return (after ?? before)!.name;
}

function isAudited({ before, after }: KeyChange, owner: string | null, stored: Stored): boolean {
  const [was, is] = [isPersistent(before, stored), isPersistent(after, stored)];
  if (after === null) return was || (before instanceof StoredKey && before.owner !== owner);
  // From now on the key can vanish without a request, or it no longer ends with its lease.
  const changesKind = was ? !is : is && stored.atEndOf(before?.lease ?? "") === "delete";
  if (changesKind) return true;
  // The end of a lease that releases its keys keeps their values.
  return (was || is) && after.value !== before?.value;
}

/** Also a key under a lock of Consul, which stays when its session ends. */
function isPersistent(key: Key | null, stored: Stored): boolean {
  return key !== null && (key.lease === "" || stored.atEndOf(key.lease) === "release");
}

function subjectOf(name: string): string {
  const path = shownPath(name);
  return namespaceOfKey(name) === null ? `${name.slice(0, name.indexOf("/"))}:${path}` : path;
}

/** A name can have a megabyte, and a part of a string keeps all of it in memory. */
function shownPath(name: string): string {
  return shownKey(name.slice(0, 2 * administrationLimits.auditTextChars)).path;
}

function sharedStart(left: string, right: string): string {
  if (right.startsWith(left)) return left;
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return left.slice(0, length);
}

/** The commands that are one action each. */
type ActionCommand =
  | Exclude<AdministrationCommand, ExpireLogins | RenewLogins>
  | SetSettings
  | SetOverride
  | RemoveService
  | ChangeHolds
  | ReleaseHeld;

const actionKinds = new Set<string>([
  ...administrationKinds.filter((kind) => kind !== "expireLogins" && kind !== "renewLogins"),
  "setSettings",
  "setOverride",
  "removeService",
  "changeHolds",
  "releaseHeld",
]);

export function isAction(command: { readonly kind: string }): command is ActionCommand {
  return actionKinds.has(command.kind);
}

/** `links reverse` is a patch of the link's record. Null for any other command. */
export function reversalOf(command: Pick<Patch, "namespace" | "service" | "changes">): Action | null {
  if (command.namespace !== linksNamespace) return null;
  const [, direction] = command.changes.metadata?.find(([name]) => name === "keysDirection") ?? [];
  return direction === undefined ? null : action("link.reverse", command.service, `keys ${direction}`);
}

/** For a command of a login that has succeeded. */
export function actionOnInstance(command: Patch | Deregister): Action | null {
  const subject = joinNames(command.namespace, command.service, command.id);
  if (command.kind === "deregister")
    return command.isDisconnect ? null : action("instance.deregister", subject);
  const { drainedUntil, status } = command.changes;
  const drained = drainedUntil === undefined ? command.changes.drained : drainedUntil !== null;
  const reason = command.reason ?? null;
  if (drained ?? status === "draining") return action("instance.drain", subject, reason);
  return action(
    drained === false || status === "up" ? "instance.undrain" : "instance.change",
    subject,
    reason,
  );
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
    case "addLogin":
      return action(
        "login.begin",
        command.person.id,
        lifetimeInWords(command.lifetimeMs),
        command.isRenewable ? "renewed while in use" : null,
      );
    case "endLogins":
      return action("login.end", command.personId, command.digest === null ? "all logins" : null);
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
    case "changeHolds":
      return action("holds.change", "cluster", command.change);
    case "releaseHeld":
      return action(
        "holds.change",
        joinNames(command.namespace, command.service),
        shorten(200, `release ${command.ids.join(", ")}`),
      );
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
