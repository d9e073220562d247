/** What an operator sees of a hold, and can do about it. */

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import type { AccessRight, AccessToken } from "../../src/base/lib/access-token.ts";
import type { Trouble } from "../../src/state/registry/commands.ts";
import { rollcall } from "../cli/commands.ts";
import { servedMember } from "../cli/served-member.ts";

function aToken(name: string, rights: readonly AccessRight[], servicePrefix: string | null): AccessToken {
  return { name, sha256: hash("sha256", name, "buffer"), rights, namespace: null, servicePrefix };
}

const tokens = [
  aToken("operator", ["read", "write", "operate"], null),
  aToken("team", ["read", "write"], "pay"),
];

/** One instance is 2 s overdue. */
async function held(trouble: Trouble = { cause: "silence", member: null }) {
  const { url, member } = await servedMember({ tokens });
  const as = (token: string, ...args: string[]) => rollcall(...args, "--server", url, "--token", token);
  await fetch(`${url}/v1/services/web/instances/a`, {
    method: "PUT",
    headers: { authorization: "Bearer operator", "content-type": "application/json" },
    body: JSON.stringify({ host: "127.0.0.1", port: 80, ttlMs: 10_000 }),
  });
  member.advance(9_000);
  member.commit({ kind: "noteTrouble", ...trouble });
  member.advance(3_000);
  return { url, member, as };
}

const sentence =
  "Expiry is held, because most providers stopped renewing together. The hold began 3s ago. It keeps 1 overdue instance for another 27s, or up to 5m if the trouble lasts.";

test("every reader learns why expiry is held, and until when", async () => {
  const { as } = await held();
  expect(await as("team", "holds")).toMatchObject({ status: 0, printed: `${sentence}\n` });
});

test.each(["end", "off"])(
  "holds %s lets overdue instances expire, and is only for operators",
  async (change) => {
    const { as, member } = await held();
    expect((await as("team", "holds", change)).noted).toContain("operate");
    expect((await as("operator", "holds")).printed).toContain("Expiry is held");
    const { printed } = await as("operator", "holds", change, "-o", "json");
    expect(JSON.parse(printed)).toEqual({ mode: change === "off" ? "off" : "on", holds: [] });
    member.advance(100);
    expect(member.registry.instanceCount).toBe(0);
    expect((await as("operator", "audit")).printed).toContain("holds.change");
    expect((await as("operator", "holds", "on")).printed).toBe("Holds are on. Nothing is held now.\n");
  },
);
