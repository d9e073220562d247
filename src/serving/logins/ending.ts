/** How a login ends without an administrator: its holder logs out, or its time is over. */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Person } from "../../base/lib/person.ts";
import { hasExpired } from "../../state/administration/view.ts";
import type { Caller, WriteLimits } from "../contract.ts";

/** Ends the login that the caller has shown, which needs no right. Throws `conflict` for any other token. */
export async function logOut(caller: Caller, limits?: WriteLimits): Promise<Person> {
  const { token } = caller;
  if (token?.login === undefined)
    throw new RollcallError(
      "conflict",
      "This request has no login. Only an administrator can remove a token.",
    );
  const { person, digest } = token.login;
  await caller.unrestricted.write({ kind: "endLogins", personId: person.id, digest }, limits);
  return person;
}

/** An expired login stops working at once. This only frees its place. */
export const loginExpiryEveryMs = 10_000;

export async function removeExpiredLogins(own: Caller): Promise<void> {
  const until = Date.now();
  if (own.view.administration.logins.all().some((login) => hasExpired(login, until)))
    await own.write({ kind: "expireLogins", until });
}
