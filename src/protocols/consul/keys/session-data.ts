/** What a session stores in its lease, and the job that ends a session when one of its checks fails. */

import { z } from "zod";
import { aliveCheckId } from "../../../base/lib/reserved.ts";
import { isStandIn } from "../../../state/keyspace/ended-sessions.ts";
import { keyRoots, type Lease } from "../../../state/keyspace/model.ts";
import { hasLivingAgent } from "../../../state/registry/agents.ts";
import { isNode, nodesPlace, ownHold, type Instance } from "../../../state/registry/model.ts";
import type { Caller, ServingCore } from "../../../serving/contract.ts";
import { serviceResource } from "../../../serving/access/rights.ts";
import { Directory } from "../services/directory.ts";
import { factsOf } from "../translation/facts.ts";
import { durationMs } from "../go-formats/values.ts";
import { nodeRecord } from "../services/lookup.ts";
import { parseStored } from "../../../base/lib/parse-stored.ts";

const storedData = z.object({
  name: z.string().default(""),
  ttl: z.string().default(""),
  lockDelayMs: z.number().min(0).default(0),
  /** Earlier releases kept none. */
  node: z.string().default("rollcall"),
  hasAgent: z.boolean().optional(),
  nodeChecks: z.array(z.string()).optional(),
  serviceChecks: z.array(z.string()).optional(),
  /** Where the services of its checks are. Absent unless it has a check that can fail. */
  namespace: z.string().optional(),
  /** For each check, its id and `holderOf` it. Teams may use the same id. Earlier releases kept none. */
  holders: z.array(z.tuple([z.string(), z.string()])).optional(),
});
export type SessionData = z.output<typeof storedData>;

const decoded = new WeakMap<Uint8Array, SessionData>();

export function sessionDataOf({ data }: Lease): SessionData {
  const found =
    decoded.get(data) ?? parseStored(Buffer.from(data).toString(), storedData) ?? storedData.parse({});
  decoded.set(data, found);
  return found;
}

/** The id of the service that has a check; empty for a node. */
export function holderOf(instance: Instance): string {
  return isNode(instance) ? "" : factsOf(instance).id;
}

/**
 * Consul's words for the first check of the session that is missing or critical; null if there is none. A held check
 * counts as critical once its locks must pass on.
 */
export function failingCheck(caller: Caller, session: SessionData): string | null {
  const { node, namespace, hasAgent, nodeChecks = [aliveCheckId], serviceChecks = [] } = session;
  const now = caller.member.clusterNow();
  const mustPassOn = (owner: Instance): boolean => (ownHold(owner)?.locksUntil ?? Infinity) <= now;
  const agent = hasAgent && nodeChecks.includes(aliveCheckId) ? nodeRecord({ caller }, node) : undefined;
  if (agent !== undefined && (!hasLivingAgent(agent) || mustPassOn(agent!)))
    return `Check '${aliveCheckId}' is in critical state`;
  if (namespace === undefined) return null;
  const directory = caller.core.shared(Directory);
  for (const id of [...nodeChecks, ...serviceChecks]) {
    if (id === aliveCheckId) continue;
    const [, holder] = session.holders?.find(([check]) => check === id) ?? [];
    const owners = [
      ...directory.find("check", nodesPlace.namespace, node, id),
      ...directory
        .find("check", namespace, node, id)
        .filter((one) => caller.rights.sees(serviceResource(one))),
    ].filter((one) => holder === undefined || holder === holderOf(one));
    const results = owners.flatMap((owner) => owner.checks.filter(({ definition }) => definition.id === id));
    if (results.length === 0) return `Missing check '${id}' registration`;
    if (results.some(({ result }) => result.status === "critical") || owners.some(mustPassOn))
      return `Check '${id}' is in critical state`;
  }
  return null;
}

/** A session without a TTL lasts until it is destroyed or its agent dies, but a lease at most a day. */
async function renewSessionsWithoutTtl(own: Caller): Promise<boolean> {
  const lasting = own.view.leases(keyRoots.consul).filter((lease) => {
    const { hasAgent, ttl, node } = sessionDataOf(lease);
    if (isStandIn(lease) || durationMs(ttl, "TTL")) return false;
    return !hasAgent || hasLivingAgent(nodeRecord({ caller: own }, node));
  });
  return (await Promise.all(lasting.map(({ id }) => own.renewLease(id)))).every(({ ok }) => ok);
}

const lookEveryMs = 500;
const [renewEveryMs, renewAgainMs] = [3_600_000, 60_000];

/** The leader looks at the sessions only after a check has failed, or while instances are held. */
export function endFailedSessions(core: ServingCore): void {
  let seenFailures = -1;
  let renewAt = 0;
  core.whileLeader("end Consul sessions whose checks fail", lookEveryMs, async (own) => {
    const now = own.member.clusterNow();
    if (now >= renewAt) renewAt = now + ((await renewSessionsWithoutTtl(own)) ? renewEveryMs : renewAgainMs);
    await core.shared(Directory).catchUp();
    const { failures } = core.shared(Directory);
    if (failures === seenFailures && own.view.expiry.markCount === 0) return;
    const failed = own.view
      .leases(keyRoots.consul)
      .filter((lease) => failingCheck(own, sessionDataOf(lease)) !== null);
    await Promise.all(failed.map(({ id }) => own.attempt({ kind: "revokeLease", id })));
    seenFailures = failures;
  });
}
