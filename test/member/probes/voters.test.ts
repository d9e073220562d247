import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { Voters } from "../../../src/member/probes/voters.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";

test.each([
  { applied: { n1: 9, n2: 9, n3: 1 }, forMs: 6_000, probing: ["n1", "n2"] },
  // Alone, n1 would need no confirmation of its timeouts.
  { applied: { n1: 9, n2: 1, n3: 1 }, forMs: 6_000, probing: ["n1", "n2", "n3"] },
  { applied: { n1: 9, n2: 1, n3: 1 }, forMs: 10_000, probing: ["n1"] },
  // During an election, nobody knows how far the others are.
  { applied: { n1: 9, n2: 0, n3: 0 }, forMs: 10_000, probing: ["n1", "n2", "n3"] },
])(
  "voters that stay behind lose their checks, and later if no quorum is left: $applied for $forMs ms",
  async ({ applied, forMs, probing }) => {
    const member = new LocalMember();
    const picture = await member.cluster();
    const peers = Object.entries(applied).map(([id, appliedIndex]) => ({
      ...picture.peers[0]!,
      id,
      appliedIndex,
    }));
    member.cluster = () => Promise.resolve({ ...picture, peers });
    const voters = new Voters(member);
    for (const nowMs of [0, forMs]) {
      voters.refresh(nowMs);
      await nextTurn();
    }
    expect(voters.ids).toEqual(probing);
  },
);
