/** Consul's sessions: leases that hold locks on keys. */

import { createHash, randomUUID } from "node:crypto";
import { z } from "zod";
import { json, type Answer } from "../../../ports/answer.ts";
import { optionalBody } from "../../../ports/body.ts";
import { submit } from "../../../serving/submit.ts";
import { RollcallError } from "../../../lib/errors.ts";
import { keyRoots, type Lease } from "../../../keyspace/model.ts";
import { registryLimits } from "../../../registry/limits.ts";
import type { GatewayCall } from "../../call.ts";
import { queryHeaders, waitUntil, type ConsulCall } from "../call.ts";
import { isSameName, nodeNamed } from "../catalog.ts";
import { durationMs } from "../duration.ts";
import { durationField, fields, textField } from "../fields.ts";
import { machineOf } from "../machine.ts";

/** The client's own fields, which are returned unchanged. */
interface SessionData {
  readonly name: string;
  readonly ttl: string;
  readonly lockDelayMs: number;
  /** Earlier releases kept none. */
  readonly node?: string;
}

const lockDelayMsMax = 60_000;

const sessionBody = optionalBody(
  fields({
    Name: textField,
    Node: textField,
    TTL: durationField,
    LockDelay: durationField,
    Behavior: z.enum(["", "release", "delete"]).nullish(),
  }),
  { mediaTypes: [] },
);

export async function createSession(call: ConsulCall): Promise<Answer> {
  const given = await sessionBody.read(call.exchange, call.arrival);
  const node = nodeNamed(call, given.Node || machineOf(call));
  if (node === undefined)
    throw new RollcallError("unavailable", `Missing node registration: there is no node "${given.Node}"`);
  const id = randomUUID();
  const { LockDelay: delay } = given;
  // As in Consul, a small number means seconds, and a large one nanoseconds.
  const isSeconds = typeof delay === "number" && delay < 1_000;
  const lockDelayMs = isSeconds ? delay * 1_000 : durationMs(delay, "/LockDelay");
  const data: SessionData = {
    name: given.Name,
    ttl: String(given.TTL),
    lockDelayMs: Math.min(Math.max(lockDelayMs ?? 15_000, 0), lockDelayMsMax),
    node,
  };
  await submit(call, {
    kind: "grantLease",
    id: keyRoots.consul + id,
    ttlMs: leaseMs(data.ttl),
    atEnd: given.Behavior === "delete" ? "delete" : "release",
    data: Buffer.from(JSON.stringify(data)),
  });
  return json(200, { ID: id });
}

/** Consul ends a session after twice its TTL, and clients rely on it: some renew it only once in a TTL. */
function leaseMs(ttl: string): number {
  const { ttlMsMin, ttlMsMax } = registryLimits;
  return Math.min(Math.max(2 * (durationMs(ttl, "/TTL") ?? ttlMsMax), ttlMsMin), ttlMsMax);
}

export async function renewSession(call: GatewayCall): Promise<Answer> {
  const id = idIn(call);
  const { member, options } = call;
  const renewed = await member.renewLease(keyRoots.consul + id, options.timeoutMs);
  if (!renewed.ok && renewed.code !== "not_found")
    throw new RollcallError(renewed.code, renewed.detail, { outcome: renewed.outcome });
  const lease = member.registry.lease(keyRoots.consul + id);
  if (!renewed.ok || lease === null) throw new RollcallError("not_found", `Session id '${id}' not found`);
  return json(200, [sessionJson(lease)]);
}

export async function destroySession(call: GatewayCall): Promise<Answer> {
  await submit(call, { kind: "revokeLease", id: keyRoots.consul + idIn(call) }).catch((error: unknown) => {
    if (!(error instanceof RollcallError && error.code === "not_found")) throw error;
  });
  return json(200, true);
}

export function sessionInfo(call: ConsulCall): Promise<Answer> {
  const id = keyRoots.consul + idIn(call);
  return answerSessions(call, (lease) => lease.id === id);
}

export function listSessions(call: ConsulCall): Promise<Answer> {
  return answerSessions(call, () => true);
}

export function sessionsOnNode(call: ConsulCall): Promise<Answer> {
  const { node = "" } = call.names;
  return answerSessions(call, (lease) => isSameName(sessionJson(lease).Node, node));
}

/** Sessions come and go without a revision. */
const lookEveryMs = 500;

/** The index stands for the ids in the list. So it changes with each session that comes or goes. */
async function answerSessions(call: ConsulCall, isMeant: (lease: Lease) => boolean): Promise<Answer> {
  const listed = (): readonly Lease[] => call.member.registry.leases(keyRoots.consul).filter(isMeant);
  const index = (): string => {
    const hash = createHash("sha256").update(JSON.stringify(listed().map(({ id }) => id)));
    return String(1 + hash.digest().readUIntBE(0, 6));
  };
  const seen = call.query.get("index") ?? "";
  if (!["", "0"].includes(seen)) await waitUntil(call, ["others"], () => index() !== seen, lookEveryMs);
  const headers = { ...queryHeaders(call, 0), "X-Consul-Index": index() };
  return json(200, listed().map(sessionJson), headers);
}

function idIn({ names }: GatewayCall): string {
  return Buffer.from(names["id"] ?? "").toString("latin1");
}

function sessionJson(lease: Lease) {
  const { name, ttl, lockDelayMs, node = "rollcall" } = dataOf(lease);
  return {
    ID: lease.id.slice(keyRoots.consul.length),
    Name: name,
    Node: node,
    LockDelay: lockDelayMs * 1e6,
    Behavior: lease.atEnd,
    TTL: ttl,
    NodeChecks: ["serfHealth"],
    ServiceChecks: null,
    CreateIndex: 1,
    ModifyIndex: 1,
  };
}

function dataOf({ data }: Lease): SessionData {
  return JSON.parse(Buffer.from(data).toString()) as SessionData;
}

/** Null if there is no such session. */
export function lockDelayOf({ member }: GatewayCall, session: string): number | null {
  const lease = member.registry.lease(keyRoots.consul + session);
  return lease === null ? null : dataOf(lease).lockDelayMs;
}
