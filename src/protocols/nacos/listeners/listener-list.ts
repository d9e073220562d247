/** Who has which version: the listeners of all members, matched with the history of their configuration. */

import type { ListenerList } from "../../../api/configurations.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { ListenersQuery } from "../../../serving/member.ts";
import { configurationKeyName, type ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { configurationResource, findConfiguration } from "../configurations/configurations.ts";
import { md5Of } from "../configurations/stored-configuration.ts";

export async function gatherListeners(caller: Caller, query: ListenersQuery) {
  const byMember = await caller.cluster.listeners(query);
  const members = [...byMember.keys()].sort();
  return {
    seen: members.flatMap((member) => byMember.get(member)?.map((one) => ({ ...one, member })) ?? []),
    silentMembers: members.filter((member) => byMember.get(member) === null),
  };
}

/** Throws `forbidden` unless the token covers the configuration. */
export async function listenersOf(caller: Caller, name: ConfigurationName): Promise<ListenerList> {
  caller.must("see", configurationResource(name));
  const { seen, silentMembers } = await gatherListeners(caller, {
    by: "subject",
    value: configurationKeyName(name),
  });
  const { md5: present = "", earlier = [] } = findConfiguration(caller.view, name) ?? {};
  const history = [present, ...earlier.map(({ content }) => md5Of(content))];
  const nowMs = Date.now();
  const all = seen.map(({ address, application, client, token, member, md5, idleMs }) => ({
    address,
    // Clients send this word if their program has set no name.
    application: application === "unknown" ? null : application || null,
    client: client || null,
    token,
    member,
    md5,
    back: history.includes(md5) ? history.indexOf(md5) : null,
    reportedAt: Math.round(nowMs - idleMs),
  }));
  const { current = [], behind = [] } = Object.groupBy(all, ({ back }) =>
    back === 0 ? "current" : "behind",
  );
  return {
    md5: present,
    total: all.length,
    current: current.length,
    allCurrent: silentMembers.length > 0 ? null : behind.length === 0,
    silentMembers,
    listeners: [...behind, ...current],
  };
}
