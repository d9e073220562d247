/** `caller.cluster`. Changes of membership and leadership are not commands, so this adds them to the audit trail. */

import type { Action } from "../state/administration/view.ts";
import { cutOffMs, isCutOff } from "../api/diagnosis/cluster.ts";
import { RollcallError } from "../base/lib/errors.ts";
import type { MembershipRequest, RegistryMember } from "../cluster/replica/registry-member.ts";
import type { Caller } from "./contract.ts";
import { originOf } from "./access/identity.ts";
import { keyResource } from "./access/key-resources.ts";
import type { ClusterOperations, SeenListener } from "./member.ts";
import { pollingOf } from "./clients/polling.ts";
import { clusterResource, serviceResource } from "./access/rights.ts";
import type { Slot } from "./overload/slot.ts";

/** Long enough for an election. The change is made by then, so its client must not wait much longer. */
const recordMs = 3_000;

export function clusterOperations(
  caller: Caller,
  member: RegistryMember,
  slot: Slot | null,
): ClusterOperations {
  const origin = originOf(caller);
  const actor = { by: caller.name, ...origin };
  const record = async (action: Action): Promise<void> => {
    const options = { timeoutMs: recordMs, idempotencyKey: crypto.randomUUID(), by: actor.by, origin };
    try {
      await member.submit({ kind: "recordAction", ...action }, options);
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      caller.core.logger.warn({ ...action, ...actor, reason: error.message }, "audit: not stored");
    }
  };
  const mustOperate = (): void => caller.must("operate", clusterResource);
  return {
    changeMembership: async (request, timeoutMs) => {
      mustOperate();
      // A member that has left can write nothing more.
      const leaves = request.kind === "remove" && request.id === member.id;
      if (leaves) await record({ ...actionOf(request), detail: "requested" });
      await member.changeMembership(request, timeoutMs);
      if (!leaves) await record(actionOf(request));
    },
    transferLeadership: async (to, timeoutMs) => {
      mustOperate();
      await member.transferLeadership(to, timeoutMs);
      await record({ action: "leader.transfer", subject: to ?? member.leader() ?? "", detail: "" });
    },
    compact: () => {
      mustOperate();
      return member.compact();
    },
    backup: async () => {
      mustOperate();
      // Only logged, because a backup must work without a leader.
      caller.core.logger.info({ action: "backup", ...actor }, "audit");
      await catchUp(member);
      const bytes = await member.backup();
      slot?.release();
      return bytes;
    },
    clients: (query) => {
      caller.must("read", query === null ? clusterResource : serviceResource(query));
      return member.clients(query);
    },
    listeners: async (query) => {
      const isCovered = ({ subject }: SeenListener): boolean => caller.rights.sees(keyResource(subject)!);
      const found = await member.configurationListeners(query);
      if (!caller.rights.isLimited) return found;
      return new Map([...found].map(([id, listeners]) => [id, listeners?.filter(isCovered) ?? null]));
    },
    awaitSubscribers: (revision, budgetMs) => {
      slot?.release();
      return member.awaitWatches(revision, budgetMs);
    },
    polling: (key) => {
      caller.must("write", serviceResource(key));
      const instance = member.registry.instance(key);
      if (instance !== null)
        return pollingOf(
          member,
          instance,
          caller.rights.may("read", serviceResource(key)),
          caller.core.traits,
        );
      caller.requireCaughtUp();
      throw new RollcallError(
        "not_registered",
        `No instance "${key.id}" of service "${key.service}" is registered.`,
      );
    },
  };
}

/** Waits until the member has every acknowledged write, or else until it counts as cut off, which its backup then says. */
async function catchUp(member: RegistryMember): Promise<void> {
  if (isCutOff(member.staleMs())) return;
  try {
    await member.read({
      consistency: "linearizable",
      minRevision: null,
      waitMs: cutOffMs + 1,
      maxStaleMs: null,
    });
  } catch (error) {
    // A member whose disk has failed cannot ask the leader, and may have the last copy.
    if (!(error instanceof RollcallError)) throw error;
  }
}

function actionOf(request: MembershipRequest): Action {
  if (request.kind === "addLearner")
    return { action: "member.add", subject: request.id, detail: request.peerUrl };
  return { action: `member.${request.kind}`, subject: request.id, detail: "" };
}
