/** Consul's sessions: leases that hold locks on keys. */

import { randomUUID } from "node:crypto";
import { z } from "zod";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import { keyRoots, type Lease } from "../../../state/keyspace/model.ts";
import type { LeaseState } from "../../../state/keyspace/view.ts";
import { compareText } from "../../../base/lib/names.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { sortInSteps } from "../../../base/lib/steps.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { optionalBody } from "../../../serving/listeners/http/body.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { preview } from "../../../serving/input/invalid.ts";
import { allKeysResource, keyResource } from "../../../serving/access/key-resources.ts";
import { mayUseLease } from "../../../serving/access/lease-owners.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { waitFor } from "../../../serving/follow/wait.ts";
import { queryHeaders, waitMsOf, waitUntil } from "../blocking.ts";
import { refuseNamespace, type ConsulCall } from "../call.ts";
import { durationField, fields, lenientBody, textField } from "../go-formats/fields.ts";
import { durationMs } from "../go-formats/values.ts";
import { agentNode, findOn, nodeNamed } from "../services/lookup.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { nameBytes } from "./entry.ts";
import { failingCheck, holderOf, sessionDataOf, type SessionData } from "./session-data.ts";
import { indexOf, lookEveryMs, SessionLists, SessionWaits } from "./session-lists.ts";

const lockDelayMsDefault = 15_000;

const ids = z.array(z.string()).nullish();
const sessionBody = optionalBody(
  fields({
    Name: textField,
    Node: textField,
    Namespace: textField,
    TTL: durationField,
    LockDelay: durationField,
    Behavior: z.enum(["", "release", "delete"]).nullish(),
    Checks: ids,
    NodeChecks: ids,
    ServiceChecks: z.array(fields({ ID: z.string() })).nullish(),
  }),
  lenientBody,
);

export async function createSession(call: ConsulCall): Promise<HttpResponse> {
  const given = await sessionBody.read(call.exchange, call.bodyLimits);
  refuseNamespace(call.caller, given.Namespace, "/Namespace");
  const { LockDelay: delay, Checks, NodeChecks, ServiceChecks } = given;
  const nodeChecks = Checks || NodeChecks ? [...(NodeChecks ?? []), ...(Checks ?? [])] : undefined;
  const serviceChecks = ServiceChecks?.map(({ ID }) => ID);
  const checkIds = [...(nodeChecks ?? []), ...(serviceChecks ?? [])].filter((id) => id !== aliveCheckId);
  const hasChecks = checkIds.length > 0;
  // The node or the checks may have been registered at another member a moment ago.
  if (hasChecks || given.Node !== "") await call.caller.read({ consistency: "linearizable" });
  const node = nodeNamed(call, given.Node || call.machine);
  if (node === null)
    throw new RollcallError(
      "unavailable",
      `Missing node registration: there is no node ${preview(given.Node)}`,
    );
  // As in Consul, a small number means seconds, and a large one nanoseconds.
  const isSeconds = typeof delay === "number" && delay < 1_000;
  const lockDelayMs = isSeconds ? Math.round(delay * 1_000) : durationMs(delay, "/LockDelay");
  const holders = checkIds.flatMap((id): [string, string][] => {
    const holder = findOn(call, "check", node, id);
    return holder === null ? [] : [[id, holderOf(holder)]];
  });
  const data: SessionData = {
    name: given.Name,
    ttl: String(given.TTL),
    lockDelayMs: Math.min(Math.max(lockDelayMs ?? lockDelayMsDefault, 0), keyspaceLimits.lockDelayMsMax),
    node,
    nodeChecks,
    serviceChecks,
    ...(agentNode(call, node) !== null && { hasAgent: true }),
    ...(hasChecks && { namespace: call.namespace, holders }),
  };
  const failing = failingCheck(call.caller, data);
  if (failing !== null) throw new RollcallError("unavailable", failing);
  const id = randomUUID();
  await call.caller.write({
    kind: "grantLease",
    id: keyRoots.consul + id,
    ttlMs: leaseMs(data.ttl),
    atEnd: given.Behavior === "delete" ? "delete" : "release",
    data: Buffer.from(JSON.stringify(data)),
  });
  // A check may have failed meanwhile, before the leader's job could know the session.
  if (failingCheck(call.caller, data) !== null)
    await call.caller.attempt({ kind: "revokeLease", id: keyRoots.consul + id });
  return json(200, { ID: id });
}

/** Consul ends a session after twice its TTL, and clients rely on it: some renew it only once in a TTL. */
function leaseMs(ttl: string): number {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  return Math.min(Math.max(2 * (durationMs(ttl, "/TTL") || ttlMsMax), ttlMsMin), ttlMsMax);
}

export async function renewSession(call: ConsulCall): Promise<HttpResponse> {
  const { caller, names } = call;
  const renewed = await caller.renewLease(leaseIdIn(call));
  if (!renewed.ok && renewed.code !== "not_found")
    throw new RollcallError(renewed.code, renewed.detail, { outcome: renewed.outcome });
  const lease = caller.view.lease(leaseIdIn(call));
  if (!renewed.ok || lease === null)
    throw new RollcallError("not_found", `Session id '${names["id"]}' not found`);
  return json(200, [sessionJson(lease)]);
}

export async function destroySession(call: ConsulCall): Promise<HttpResponse> {
  await call.caller.write({ kind: "revokeLease", id: leaseIdIn(call) }).catch((error: unknown) => {
    if (!(error instanceof RollcallError && error.code === "not_found")) throw error;
  });
  return json(200, true);
}

export async function sessionInfo(call: ConsulCall): Promise<HttpResponse> {
  const listed = (): readonly Lease[] => {
    const lease = call.caller.view.lease(leaseIdIn(call));
    return lease !== null && maySee(call, lease) ? [lease] : [];
  };
  const seen = seenIndex(call);
  if (seen !== null) await waitUntil(call, [], () => indexOf(listed()) !== seen, lookEveryMs);
  return respondWithSessions(call, listed());
}

/** Candidates of an election look up the session that holds the lock. So a token that sees the key sees the session. */
function maySee(call: ConsulCall, { owner, keys }: LeaseState): boolean {
  const { caller } = call;
  if (seesAllKeys(call) || mayUseLease(caller, owner)) return true;
  return keys().some((name) => caller.rights.sees(keyResource(name) ?? allKeysResource));
}

function seesAllKeys({ caller }: ConsulCall): boolean {
  return caller.rights.sees(allKeysResource);
}

export function listSessions(call: ConsulCall): Promise<HttpResponse> {
  return respondWithList(call, null);
}

export function sessionsOnNode(call: ConsulCall): Promise<HttpResponse> {
  return respondWithList(call, call.names["node"] ?? "");
}

/** A token that may not read all keys sees only its own sessions. */
async function respondWithList(call: ConsulCall, node: string | null): Promise<HttpResponse> {
  const { caller } = call;
  const query = { node, owners: seesAllKeys(call) ? null : caller.ownNames };
  const listed = (): readonly Lease[] => new SessionLists(caller.view).select(query);
  const seen = seenIndex(call);
  if (seen !== null && indexOf(listed()) === seen)
    await waitFor(caller, {
      awaited: [],
      waitMs: waitMsOf(call),
      endsEarly: (end) => caller.core.shared(SessionWaits).add({ query, seen, end }),
    });
  return respondWithSessions(call, listed());
}

/** Null if the client does not want to wait. */
function seenIndex({ query }: ConsulCall): string | null {
  const index = query.get("index") ?? "";
  return ["", "0"].includes(index) ? null : index;
}

async function respondWithSessions(call: ConsulCall, sessions: readonly Lease[]): Promise<HttpResponse> {
  if (sessions.length === 0) call.caller.requireCaughtUp();
  const headers = { ...queryHeaders(call, 0), "X-Consul-Index": indexOf(sessions) };
  const sorting = sortInSteps(sessions, (left, right) => compareText(left.id, right.id));
  const sorted = await inTurns(sorting, call.caller);
  return longJson(call, 200, sorted.values().map(sessionJson), headers);
}

function leaseIdIn({ names }: ConsulCall): string {
  return keyRoots.consul + nameBytes(names["id"] ?? "");
}

function sessionJson(lease: Lease) {
  const { name, ttl, lockDelayMs, node, nodeChecks = [aliveCheckId], serviceChecks } = sessionDataOf(lease);
  return {
    ID: lease.id.slice(keyRoots.consul.length),
    Name: name,
    Node: node,
    LockDelay: lockDelayMs * 1e6,
    Behavior: lease.atEnd,
    TTL: ttl,
    NodeChecks: nodeChecks,
    ServiceChecks: serviceChecks?.map((ID) => ({ ID, Namespace: "" })) ?? null,
    CreateIndex: 1,
    ModifyIndex: 1,
  };
}
