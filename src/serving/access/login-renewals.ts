/** Keeps renewable logins alive while they are in use. A member writes at most one entry a second for all of them. */

import { hasExpired, type Login } from "../../state/administration/view.ts";
import type { Caller } from "../contract.ts";

export const renewalsEveryMs = 1_000;

const loginsPerEntry = 1_000;

type Renewable = Pick<Login, "digest" | "expiresAt" | "renewalMs">;

/** After an eighth of its lifetime. So a login outlasts its last use by at least seven eighths. */
export function isDue(login: Renewable, wallMs: number): boolean {
  const { renewalMs, expiresAt } = login;
  return renewalMs !== undefined && expiresAt - wallMs <= (renewalMs * 7) / 8 && !hasExpired(login, wallMs);
}

/** Get it with `core.shared`. */
export class LoginRenewals {
  /** The digests. Each stays until its login is renewed or has ended, so a failed write is repeated. */
  readonly #used = new Set<string>();

  noteUse(login: Renewable): void {
    if (isDue(login, Date.now())) this.#used.add(login.digest);
  }

  async renew(own: Caller): Promise<void> {
    const { logins } = own.view.administration;
    for (const digest of this.#used) {
      const login = logins.withDigest(digest);
      if (login === null || !isDue(login, Date.now())) this.#used.delete(digest);
    }
    if (this.#used.size > 0)
      await own.write({ kind: "renewLogins", digests: [...this.#used].slice(0, loginsPerEntry) });
  }
}
