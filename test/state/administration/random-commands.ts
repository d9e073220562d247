/** Random commands on few tokens, logins and quotas, for the properties of the whole state machine. */

import * as fc from "fast-check";
import { auditActions } from "../../../src/base/lib/audit.ts";

const name = fc.constantFrom("somebody", "another", "not a name");
const digest = fc.constantFrom(..."abcdef".split("").map((digit) => digit.repeat(64)), "short");
const ms = fc.constantFrom(0, 500, 86_400_000, -1);
const grants = fc.array(
  fc.record({
    right: fc.constantFrom("read", "write", "admin"),
    on: fc.constantFrom("services", "keys"),
    namespace: fc.constantFrom(null, "blue"),
    prefix: fc.constantFrom("", "ä/"),
  }),
  { maxLength: 3 },
);

const personId = fc.constantFrom("corp:1", "corp:2");

export const person = fc.record({ id: personId, name: fc.constantFrom("ä@example.com", "corp:1") });

export const administration = {
  addToken: fc.record({
    kind: fc.constant("addToken" as const),
    name,
    digest,
    grants,
    lifetimeMs: fc.option(ms),
  }),
  rotateToken: fc.record({ kind: fc.constant("rotateToken" as const), name, digest, overlapMs: ms }),
  changeToken: fc.record(
    {
      kind: fc.constant("changeToken" as const),
      name,
      grants: fc.option(grants),
      lifetime: fc.option(fc.record({ ms: fc.option(ms) })),
      endsPrevious: fc.boolean(),
      ifGrants: grants,
    },
    { requiredKeys: ["kind", "name", "grants", "lifetime", "endsPrevious"] },
  ),
  removeToken: fc.record({ kind: fc.constant("removeToken" as const), name }),
  addLogin: fc.record(
    {
      kind: fc.constant("addLogin" as const),
      digest,
      token: name,
      person,
      lifetimeMs: ms,
      isRenewable: fc.constant(true as const),
    },
    { requiredKeys: ["kind", "digest", "token", "person", "lifetimeMs"] },
  ),
  renewLogins: fc.record({ kind: fc.constant("renewLogins" as const), digests: fc.array(digest) }),
  endLogins: fc.record({ kind: fc.constant("endLogins" as const), personId, digest: fc.option(digest) }),
  expireLogins: fc.record({ kind: fc.constant("expireLogins" as const), until: fc.nat(3_000) }),
  setAnonymous: fc.record({
    kind: fc.constant("setAnonymous" as const),
    grants,
    networks: fc.subarray(["10.0.0.0/8", "fd00::/8"]),
  }),
  setQuota: fc
    .tuple(
      fc.constantFrom(
        { scope: "token", name: "somebody" } as const,
        { scope: "namespace", name: "blue" } as const,
      ),
      fc.constantFrom(null, 1, 5),
      fc.constantFrom(null, 2_000),
    )
    .map(([whose, instances, bytes]) => ({ kind: "setQuota" as const, ...whose, instances, bytes })),
  recordAction: fc.record({
    kind: fc.constant("recordAction" as const),
    action: fc.constantFrom(...auditActions),
    subject: name,
    detail: name,
  }),
};
