/**
 * Kept results, history lines and the audit trail store sentences, and limits decide what is stored. So a member with
 * other words or limits gets another state hash, and exits. Literals may move between files, and new ones may be added.
 */

import { join } from "node:path";
import { expect, test } from "vitest";
import { frozenVersions, readFrozen, textsAndLimitsOf } from "./frozen-literals.ts";

/**
 * Literals that are gone although every entry has the same effect: two copies became one, a constant has another name,
 * or the literal never reached a record. Give the reason above each. `after`: the last released version that had it.
 */
const harmless: readonly { readonly after: number; readonly literal: string }[] = [
  // The digits of a sequence number have another name, in keyspace/sequence-numbers.ts.
  { after: 8, literal: "number = 10" },
  // The size of the leader's sample, which no entry depends on.
  { after: 9, literal: "providers = 100" },
  // The share of fresh deadlines in a part is in a variable with another name. Only the leader reads it.
  { after: 10, literal: "inTurn = 2" },
  // The names of configurations, and the names in the audit trail, are decoded by the same function as those of nodes.
  { after: 10, literal: "latin1" },
  { after: 10, literal: "latin1" },
  // They were in commands that a member submitted, and in no rule that applies one.
  ...["modRevision", "=", "keysPerWrite = 100"].map((literal) => ({ after: 10, literal })),
  // The factors in registry/hearing.ts have names. Only the leader reads what they estimate.
  ...["usualMs = 0.75", "usualMs = 0.5", "usualMs = 1.125", "missedAt = 0.9"].map((literal) => ({
    after: 10,
    literal,
  })),
];

const advice =
  "A release has put these into the state hash. Keep them for its entries, and put the change behind a new rule in " +
  "src/state/common/versions.ts. Only if no entry has another effect now, add them to `harmless` in this test";

test("the texts and limits of 1.0.0 are frozen", () => {
  expect(frozenVersions()).toContain(8);
});

test.each(frozenVersions())(
  "the state has every text and limit that it had at command version %i",
  async (version) => {
    const unmatched = [
      ...Object.values(await textsAndLimitsOf(join(import.meta.dirname, "../.."))).flat(),
      ...harmless.filter(({ after }) => after >= version).map(({ literal }) => literal),
    ];
    const gone: string[] = [];
    for (const [place, literals] of Object.entries(readFrozen(version))) {
      for (const literal of literals) {
        // Each copy counts, so that a change to one of two equal texts is noticed.
        const index = unmatched.indexOf(literal);
        if (index < 0) gone.push(`${place}: ${literal}`);
        else unmatched.splice(index, 1);
      }
    }
    expect(gone, advice).toEqual([]);
  },
);
