/** When a member proposes its addresses. */

import { expect, test } from "vitest";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import type { MembershipChange } from "../../../src/cluster/raft/io.ts";
import type { Membership } from "../../../src/cluster/raft/types.ts";
import type { Admin } from "../../../src/cluster/replica/members/admin.ts";
import { OwnAddresses } from "../../../src/cluster/replica/members/own-addresses.ts";
import type { RaftDriver } from "../../../src/cluster/replica/driver/raft-driver.ts";
import { silentObserver } from "../../../src/cluster/replica/observer.ts";
import { defaultReplicaSettings } from "../../../src/cluster/replica/settings.ts";
import { replicaOptions } from "../../support/clusters/replica-options.ts";
import { VirtualProcess, VirtualTime } from "../../support/time/virtual-time.ts";

const self = { id: "n1", incarnation: "i1", peerUrl: "http://new:1", clientUrl: "http://new:2" };
const elsewhere = { ...self, peerUrl: "http://old:1" };
const membershipOf = (...members: Membership["members"]): Membership => ({
  voters: members.map(({ id }) => id),
  outgoing: [],
  learners: [],
  members,
});

interface Asked {
  readonly change: MembershipChange;
  readonly end: (error: RollcallError | null) => void;
}

function member(state: { membership: Membership; leader: string | null }) {
  const time = new VirtualTime();
  const asked: Asked[] = [];
  let announced = 0;
  const options = replicaOptions(new VirtualProcess(time));
  const observer = { ...silentObserver, addressesChanged: () => void (announced += 1) };
  const changeMembership: Admin["changeMembership"] = (change, _timeoutMs, end) =>
    asked.push({ change, end });
  const addresses = new OwnAddresses(
    { ...options, self, observer },
    { core: state } as unknown as RaftDriver,
    { changeMembership } as unknown as Admin,
  );
  return { addresses, asked, time, announced: () => announced };
}

test.each([
  ["the membership has its addresses", membershipOf(self), "n2"],
  ["there is no leader", membershipOf(elsewhere), null],
  ["it belongs to no cluster", membershipOf(), "n2"],
  ["the membership names another incarnation", membershipOf({ ...elsewhere, incarnation: "i2" }), "n2"],
])("a member proposes no addresses while %s", (_, membership, leader) => {
  const { addresses, asked } = member({ membership, leader });
  addresses.tick();
  expect(asked).toEqual([]);
});

test("a member with new addresses proposes them until they are committed, one try at a time", () => {
  const state = { membership: membershipOf(elsewhere), leader: "n2" };
  const { addresses, asked, time, announced } = member(state);
  addresses.tick();
  addresses.tick();
  expect(asked.map(({ change }) => change)).toEqual([{ kind: "readdress", ...self }]);
  asked[0]?.end(new RollcallError("unavailable", "another change is in progress"));
  addresses.tick();
  expect([asked.length, announced()]).toEqual([1, 0]);
  time.runFor(defaultReplicaSettings.announceRetryMs);
  addresses.tick();
  expect(asked).toHaveLength(2);
  state.membership = membershipOf(self);
  asked[1]?.end(null);
  time.runFor(defaultReplicaSettings.announceRetryMs);
  addresses.tick();
  expect([asked.length, announced()]).toEqual([2, 1]);
});
