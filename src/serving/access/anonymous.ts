/** Which of the anonymous grants a request without a token gets. */

import { grantsOf, type Grant } from "../../base/lib/access-token.ts";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { isNetwork, Networks } from "../../base/net/networks.ts";
import type { AnonymousGrants } from "../../state/administration/view.ts";
import { Rights } from "./rights.ts";
import type { Credentials, Identity } from "./identity.ts";

const withoutGrants = identityWith([]);

export class Anonymous {
  /** What the other fields were made from. */
  #stored: AnonymousGrants | null = null;
  /** Null for all addresses. */
  #networks: Networks | null = null;
  #ofPrograms = withoutGrants;
  #ofBrowsers = withoutGrants;

  identityOf(stored: AnonymousGrants | null, { browser }: Credentials, address: string): Identity {
    if (stored === null || browser === "unknownHost") return withoutGrants;
    if (stored !== this.#stored) this.#load(stored);
    if (this.#networks?.has(address) === false) return withoutGrants;
    return browser === undefined ? this.#ofPrograms : this.#ofBrowsers;
  }

  #load(stored: AnonymousGrants): void {
    const { grants, networks, defaultNamespace } = stored;
    this.#stored = stored;
    this.#networks = networks.length === 0 ? null : new Networks(networks.filter(isNetwork));
    this.#ofPrograms = identityWith(grants, defaultNamespace);
    // The grants are for programs that cannot send a token. A person at the console can log in.
    this.#ofBrowsers = identityWith(
      grants.map((grant) => ({ ...grant, right: "read" })),
      defaultNamespace,
    );
  }
}

function identityWith(grants: readonly Grant[], defaultNamespace?: string): Identity {
  const allowed = { rights: [], namespace: null, servicePrefix: null, grants };
  const token = { name: anonymousName, sha256: new Uint8Array(), ...allowed };
  return { token, rights: new Rights(grantsOf(allowed), defaultNamespace) };
}
