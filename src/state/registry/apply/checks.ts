/**
 * The results of checks: reports from members and from instances, and what time does to them.
 *
 * Each check has one deadline. A critical check removes its instance then, a check that protection holds becomes
 * critical, and any other TTL check has become silent. Any other probe has a deadline only until the leader has judged
 * its silence: the time at which that was confirmed.
 */

import { shorten } from "../../../base/lib/characters.ts";
import { isLeaving } from "../agents.ts";
import { definitionFields } from "../check-codec.ts";
import { isInForce } from "../../common/versions.ts";
import {
  intervalOf,
  isConfirmed,
  isFailing,
  isProbe,
  serviceCheckId,
  type Check,
  type CheckDefinition,
  type CheckResult,
  type CheckStatus,
  type DeclaredCheck,
  type NoResponse,
} from "../checks.ts";
import type { RegistryResult, ReportChecks } from "../commands.ts";
import { isSame } from "../declaration.ts";
import { registryLimits } from "../limits.ts";
import { ownHold, statusOf, plainHealth, type Declaration, type Instance } from "../model.ts";
import { countExpiry } from "../data/expiry-window.ts";
import { noteDeparture, noteSignOfLife } from "../hearing.ts";
import { areFewDown, protectedUntil } from "../../legacy/registry/protection-before-10.ts";
import { never, type Registration } from "../data/registration.ts";
import { hasCriticalCheck, type Service } from "../data/service.ts";
import { endsWithMachine, reapingTime, ttlExpired } from "../silence.ts";
import { checkWait, probeWait } from "../waits.ts";
import type { Wait } from "../data/holds.ts";
import { keptUntil } from "../../legacy/registry/holds-before-10.ts";
import { nameCheck } from "../status.ts";
import { positionOf } from "../../../base/lib/sorted-by-name.ts";
import { changeInstance, removeInstance, type Context } from "./change.ts";

export function applyReportChecks(context: Context, command: ReportChecks): RegistryResult {
  const { reports, voters, unlessCritical = false } = command;
  const accepted = reports.map((report) => {
    const registration = context.state.catalog.find(report);
    if (registration === null) return false;
    const { incarnation, checks } = registration.instance;
    const position = checks.findIndex(({ definition }) => definition.id === report.check);
    if (position < 0 || incarnation !== (report.incarnation ?? incarnation)) return false;
    if (unlessCritical && checks[position]!.result.status === "critical") return false;
    const output = shorten(registryLimits.checkOutputChars, report.output);
    const place = { context, registration, position };
    const { outcome } = report;
    if (outcome === "silent" || outcome === "refused" || outcome === "skipped")
      noteNoResponse(place, outcome, output, voters);
    else noteResponse(place, outcome, output, voters);
    return true;
  });
  return { ok: true, kind: "reportChecks", accepted, revision: context.state.counters.revision };
}

/** One check of one instance, in the entry that is applied. */
interface Place {
  readonly context: Context;
  readonly registration: Registration;
  readonly position: number;
}

function checkAt({ registration, position }: Place): Check {
  return registration.instance.checks[position]!;
}

function noteResponse(place: Place, status: CheckStatus, output: string, voters: readonly string[]): void {
  const { member } = place.context.envelope;
  const { definition, result } = checkAt(place);
  const { commandVersion } = place.context.state.counters;
  if (definition.kind !== "external") noteSignOfLife(place.context.state, place.registration, "checks");
  // After a confirmed failure to connect, one success shows that the target is back.
  const isBack = isInForce("allVotersConfirm", { commandVersion })
    ? status !== "critical" && isConfirmedAt(commandVersion, result.silentFor, voters)
    : result.silentFor.length > 1;
  const silentFor = isBack ? [] : result.silentFor.filter((id) => id !== member && voters.includes(id));
  // Programs may send another text with each heartbeat, and every change wakes all subscribers of the service.
  const isChatter = definition.kind === "ttl" && status === "passing" && result.output !== "";
  const isNews =
    status !== result.status ||
    (output !== result.output && !isChatter) ||
    result.member === null ||
    result.isHeld ||
    endsHold(place) ||
    result.abandonedAt !== undefined ||
    silentFor.length !== result.silentFor.length;
  if (isNews) {
    const what = { passing: "passes", warning: "warns", critical: "failed" }[status];
    change(
      place,
      { status, output, silentFor, isHeld: false, abandonedAt: undefined },
      output === "" ? what : `${what}: ${output}`,
    );
  } else if (definition.kind === "ttl" && status !== "critical") {
    setDeadline(place, place.context.state.now + definition.ttlMs);
  }
  if (definition.kind === "ttl") noteMember(place);
  if (definition.kind === "ttl" && isReaped(checkAt(place), place))
    setDeadline(place, reapingTime(checkAt(place), place.context.state.now));
}

/** Whether the instance is held, and no deadline has passed but that of this check. */
function endsHold({ context: { state }, registration, position }: Place): boolean {
  const { instance, dueAt, checkDeadlines } = registration;
  return (
    ownHold(instance) !== null &&
    dueAt > state.now &&
    checkDeadlines.every((at, i) => i === position || at > state.now)
  );
}

/** Trouble at this member will hold the check. */
function noteMember({ context: { state, envelope }, registration }: Place): void {
  if (!isInForce("holds", state.counters)) return;
  const via = state.memberNumber(envelope.member);
  if (via !== registration.via) state.leases.move(registration, registration.dueAt, via);
}

/** A member that could not try counts as getting no response, but only a real probe makes the check critical. */
function noteNoResponse(place: Place, outcome: NoResponse, output: string, voters: readonly string[]): void {
  const { state, envelope } = place.context;
  const { member } = envelope;
  const { commandVersion } = state.counters;
  const check = checkAt(place);
  const { result } = check;
  const silentFor = [...result.silentFor.filter((id) => id !== member && voters.includes(id)), member];
  const isKnown = result.silentFor.includes(member);
  const isByAll = isInForce("allVotersConfirm", state.counters);
  const counts = isByAll
    ? outcome !== "skipped" && isConfirmedAt(commandVersion, silentFor, voters)
    : silentFor.length >= Math.min(2, voters.length);
  const isRepeat = isKnown && isFailing(check) && (!isByAll || output === result.output);
  if (counts && !isRepeat) {
    if (outcome === "refused" || (result.isHeld && mayRelease(place))) return fail(place, output, silentFor);
    if (!result.isHeld && !isOverdueProbe(place)) {
      if (!waitsForExpire(place)) return becomeSilent(place, output, silentFor, null);
      const what = isInForce("leaderDecides", state.counters)
        ? `is silent: ${output}${seenAt(silentFor)}`
        : `is silent, and expiry is held: ${output}${seenAt(silentFor)}`;
      change(place, { output, silentFor }, what);
      return setDeadline(place, state.now);
    }
  }
  if (isKnown) return;
  const next = counts ? "" : "; another member must confirm this";
  change(place, { silentFor }, `got no response at ${member}: ${output}${next}`);
}

/** For a probe whose silence is confirmed now: whether only an `expire` may make it critical. */
function waitsForExpire(place: Place): boolean {
  const { holds, catalog, counters, now } = place.context.state;
  const { definition, result } = checkAt(place);
  if (!isProbe(definition) || result.status === "critical") return false;
  if (isInForce("leaderDecides", counters)) return !result.isHeld;
  const settings = catalog.serviceOf(place.registration.instance).effectiveSettings;
  return holds.all.some((hold) => now < keptUntil(hold, probeWait(definition, now), settings));
}

function isOverdueProbe(place: Place): boolean {
  const { definition, result } = checkAt(place);
  const hasDeadline = place.registration.checkDeadlines[place.position] !== never;
  return isProbe(definition) && hasDeadline && result.status !== "critical" && !result.isHeld;
}

function mayRelease(place: Place): boolean {
  const { state } = place.context;
  const service = state.catalog.serviceOf(place.registration.instance);
  return (
    !waitsForExpire(place) &&
    isInForce("protectionCountsDown", state.counters) &&
    areFewDown(service.summary().instances, service.effectiveSettings)
  );
}

function fail(place: Place, output: string, silentFor: readonly string[]): void {
  change(
    place,
    { status: "critical", output, silentFor, isHeld: false },
    `failed: ${output}${seenAt(silentFor)}`,
  );
}

function seenAt(members: readonly string[]): string {
  return members.length === 0 ? "" : ` (at ${members.join(" and ")})`;
}

function becomeSilent(place: Place, output: string, silentFor: readonly string[], wait: Wait | null): void {
  const { context, registration } = place;
  const { state } = context;
  const service = state.catalog.serviceOf(registration.instance);
  const counts = !hasCriticalCheck(registration.instance) && !isLeaving(checkAt(place));
  if (isInForce("leaderDecides", state.counters)) {
    if (counts) countExpiry(service, state);
    // The result names a member that got no response, and the leader may not be one.
    const envelope = { ...context.envelope, member: silentFor.at(-1) ?? context.envelope.member };
    return fail({ ...place, context: { ...context, envelope } }, output, silentFor);
  }
  state.changed.put(service);
  const until = counts ? protectedUntil(state, registration, wait) : null;
  if (until === null) return fail(place, output, silentFor);
  const reason = `is silent, kept by mass-expiry protection: ${output}${seenAt(silentFor)}`;
  change(place, { output, silentFor, isHeld: true }, reason);
  setDeadline(place, until);
}

/** Acts on the first deadline among the checks of the instance. Returns whether the instance is gone. */
export function expireCheck(context: Context, registration: Registration): boolean {
  const { checkDeadlines } = registration;
  const place = { context, registration, position: checkDeadlines.indexOf(Math.min(...checkDeadlines)) };
  const check = checkAt(place);
  const { status, isHeld, output, silentFor } = check.result;
  if (status === "critical") {
    const reason = `${nameCheck(check)} was critical for ${check.definition.deregisterAfterMs} ms`;
    removeInstance(context, registration, "expired", { type: "expired", reason });
    return true;
  }
  if (!isProbe(check.definition)) noteDeparture(context.state, registration, "checks");
  if (isHeld)
    change(place, { status: "critical", isHeld: false }, `failed, and protection has ended: ${output}`);
  else if (isProbe(check.definition))
    becomeSilent(place, output, silentFor, checkWait(context.state, registration));
  else becomeSilent(place, ttlExpired, [], checkWait(context.state, registration));
  return false;
}

/** `what`: the rest of a sentence that begins with the name of the check. */
function change(place: Place, changes: Partial<CheckResult>, what: string): void {
  const { context, registration, position } = place;
  const { state, envelope } = context;
  const { instance } = registration;
  const before = checkAt(place);
  const hasStatus = changes.status !== undefined;
  const isNewStatus = hasStatus && (changes.status !== before.result.status || before.result.member === null);
  const result: CheckResult = {
    ...before.result,
    ...changes,
    ...(hasStatus && { member: envelope.member }),
    ...(isNewStatus && { since: state.now, sinceAt: envelope.at }),
  };
  const check = { definition: before.definition, result };
  const checks = instance.checks.with(position, check);
  const [from, to] = [statusOf(instance), statusOf({ ...instance, checks })];
  const reason = `${from === to ? "" : `${from} -> ${to}: `}${nameCheck(check)} ${what}`;
  const note = { type: "check", reason: shorten(2 * registryLimits.reasonChars, reason) } as const;
  changeInstance(
    context,
    registration,
    { checks, ...(hasStatus && endsHold(place) && { held: null }) },
    note,
  );
  const goesOn = result.status === "critical" ? !isNewStatus : result.isHeld && before.result.isHeld;
  if (!goesOn && (hasStatus || !isOverdueProbe(place))) setDeadline(place, deadlineOf(check, place));
}

type Owner = Omit<Place, "position">;

/** Whether the deadline of the check is that of `dead-machines.ts`. */
function isReaped({ definition, result }: Check, { context, registration }: Owner): boolean {
  return (
    result.status === "critical" &&
    definition.deregisterAfterMs === null &&
    definition.kind !== "external" &&
    endsWithMachine(registration.instance) &&
    isInForce("machinesEnd", context.state.counters)
  );
}

function deadlineOf(check: Check, owner: Owner): number {
  const { definition, result } = check;
  const { now, catalog } = owner.context.state;
  if (isReaped(check, owner)) return reapingTime(check, now);
  if (result.status === "critical")
    return definition.deregisterAfterMs === null ? never : now + definition.deregisterAfterMs;
  if (result.isHeld)
    return now + catalog.serviceOf(owner.registration.instance).effectiveSettings.protectionHoldMs;
  return definition.kind === "ttl" ? now + definition.ttlMs : never;
}

function setDeadline({ context, registration, position }: Place, deadline: number): void {
  setDeadlines(context, registration, registration.checkDeadlines.with(position, deadline));
}

export function setDeadlines(
  { state }: Pick<Context, "state">,
  registration: Registration,
  deadlines: readonly number[],
): void {
  registration.checkDeadlines = deadlines;
  state.changed.put(registration);
  state.noteCheckDeadlines(registration);
}

/**
 * The checks of a registration, with that of its service last. A check keeps its result if it tests the same thing as
 * before, so that registering again neither hides a failure nor causes one.
 */
export function checksFor(
  context: Context,
  service: Service,
  given: { readonly declared: Declaration; readonly checks: readonly DeclaredCheck[] },
  present: Instance | null,
): readonly Check[] {
  const { check: ofService } = service.effectiveSettings;
  const all = ofService === null ? given.checks : [...given.checks, { definition: ofService }];
  if (all.length === 0) return plainHealth.checks;
  return all.map((declared) => {
    const { definition } = declared;
    const before = present?.checks.find((check) => check.definition.id === definition.id);
    const isKept =
      before !== undefined &&
      isSame(targetOf(before.definition, present!.declared), targetOf(definition, given.declared));
    return { definition, result: isKept ? before.result : firstResult(context, declared) };
  });
}

function targetOf(definition: CheckDefinition, { host, port }: Declaration): readonly unknown[] {
  const { kind } = definition;
  return isProbe(definition) ? [kind, definition.host ?? host, definition.port ?? port] : [kind];
}

function firstResult({ state, envelope }: Context, { definition, initial }: DeclaredCheck): CheckResult {
  const { status = "critical", output = "" } = initial ?? {};
  const member = definition.kind === "external" ? envelope.member : null;
  return { status, output, member, since: state.now, sinceAt: envelope.at, silentFor: [], isHeld: false };
}

/** After a registration: all times begin again, and external checks get the results that came with it. */
export function restartChecks(
  context: Context,
  registration: Registration,
  declared: readonly DeclaredCheck[],
  before: Pick<Registration, "instance" | "checkDeadlines"> | null,
): void {
  const { checks } = registration.instance;
  if (checks.length === 0 && registration.checkDeadlines.length === 0) return;
  const deadlines = checks.map((check) => {
    // A process that registers again and again must not prolong the protection.
    const held = before?.instance.checks.findIndex(({ result }) => result.isHeld && result === check.result);
    return before?.checkDeadlines[held ?? -1] ?? deadlineOf(check, { context, registration });
  });
  setDeadlines(context, registration, deadlines);
  declared.forEach(({ definition, initial }, position) => {
    if (definition.kind === "external" && initial !== undefined)
      noteResponse({ context, registration, position }, initial.status, initial.output, []);
  });
  const { now, counters } = context.state;
  if (!isInForce("registrationRestoresInterval", counters)) return;
  checks.forEach(({ definition, result }, position) => {
    if (isProbe(definition) && intervalOf(definition, result, now) > definition.intervalMs)
      change(
        { context, registration, position },
        { since: now },
        "runs at its interval again after a registration",
      );
  });
}

export function areSameChecks(present: readonly Check[], declared: readonly DeclaredCheck[]): boolean {
  if (present.length === 0) return declared.length === 0;
  const fields = (checks: readonly DeclaredCheck[]): unknown[] =>
    checks.map(({ definition }) => definitionFields(definition));
  return isSame(
    fields(present.filter(({ definition }) => definition.id !== serviceCheckId)),
    fields(declared),
  );
}

/**
 * Gives all instances of the service its new check, or takes the old one away. They begin as passing, because setting
 * a check must not take a service down. It begins at the id `from`, and later entries change the instances for which this
 * one has no room.
 */
export function applyServiceCheck(context: Context, service: Service, from = ""): void {
  const { backlog } = context.state;
  const { check: definition } = service.effectiveSettings;
  const all = service.instances();
  const first = positionOf(all, from, ({ id }) => id);
  const next = all.slice(first, first + backlog.remaining);
  const left = all[first + next.length];
  backlog.remaining -= next.length;
  backlog.note(
    { namespace: service.namespace, service: service.name, from: left?.id ?? "" },
    left !== undefined,
  );
  const reason = `the check of the service was ${definition === null ? "removed" : "set"}`;
  const initial = { status: "passing", output: "" } as const;
  for (const { id } of next) {
    const registration = service.find(id)!;
    const { checks: present } = registration.instance;
    const before = present.find((check) => check.definition.id === serviceCheckId);
    const own = before === undefined ? present : present.slice(0, -1);
    const added = definition && {
      definition,
      result: before?.result ?? firstResult(context, { definition, initial }),
    };
    changeInstance(
      context,
      registration,
      { checks: added ? [...own, added] : own },
      { type: "check", reason },
    );
    const deadlines = registration.checkDeadlines.slice(0, own.length);
    if (added) deadlines.push(deadlineOf(added, { context, registration }));
    setDeadlines(context, registration, deadlines);
  }
}

function isConfirmedAt(
  commandVersion: number,
  silentFor: readonly string[],
  voters: readonly string[],
): boolean {
  if (isInForce("allVotersConfirm", { commandVersion })) return isConfirmed(silentFor, voters);
  const needed = Math.min(2, voters.length);
  return voters.filter((id) => silentFor.includes(id)).length >= needed;
}
