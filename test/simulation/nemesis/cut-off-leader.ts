/**
 * Cuts a leader off, alone or with a minority. The others can elect a new leader while it goes on appending.
 */

import type { NodeId } from "../../../src/cluster/raft/types.ts";
import type { Random } from "../random.ts";
import type { Links } from "../world/links.ts";

/**
 * Replaces all present cuts. Sometimes only one direction is cut. Returns false if there are too few members.
 */
export function cutOffLeader(links: Links, leader: NodeId, ids: readonly NodeId[], random: Random): boolean {
  if (ids.length < 3) return false;
  const others = random.shuffled(ids.filter((id) => id !== leader));
  const minority = [leader, ...others.slice(0, random.below(Math.ceil(ids.length / 2) - 1))];
  const majority = ids.filter((id) => !minority.includes(id));
  links.heal();
  links.split(minority, majority, random.pick(["both", "both", "both", "in", "out"]));
  return true;
}
