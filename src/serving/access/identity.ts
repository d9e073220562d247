/** Who a client is, and what it has shown for that. */

import type { AccessToken, Grant } from "../../base/lib/access-token.ts";
import type { Origin } from "../../state/common/shared-state.ts";
import { Rights } from "./rights.ts";

/** What a client has shown, wherever its protocol carries it. A token wins over a certificate. */
export interface Credentials {
  readonly token: string | null;
  /** The common name of a client certificate from the CA in --tls-ca-file. It stands for the token with this name. */
  readonly certificateName: string | null;
  /** That certificate, and the CAs above it. */
  readonly chain?: readonly Certificate[];
  /** Set if a browser sent the request. `unknownHost`: to a name that a foreign web page may have pointed here. */
  readonly browser?: "knownHost" | "unknownHost" | undefined;
}

export interface Certificate {
  /** SHA-256, as Node prints it. */
  readonly fingerprint: string;
  /** From `nameAndKeyOf`. Only the last certificate of a chain has it. */
  readonly nameAndKey?: string | undefined;
  /** Milliseconds since 1970. */
  readonly validFromMs: number;
  readonly expiresAtMs: number;
}

export interface Identity {
  /** Null without tokens, for a request that needs none, and for the member itself. */
  readonly token: AccessToken | null;
  readonly rights: Rights;
  /** What the client has shown, if that was no secret. The token is found by these, and not by its digest. */
  readonly shown?: Credentials | undefined;
}

/** The identity of one caller. Its subscription replaces the rights when the grants of the token change. */
export interface CallerIdentity extends Identity {
  rights: Rights;
}

export const unlimited: Identity = { token: null, rights: Rights.all };
export const nobody: Identity = { token: null, rights: Rights.none };

/** A client of a protocol without tokens, such as DNS. It may read these services. Null: all. */
export function readerOf(services: readonly Omit<Grant, "right">[] | null): Identity {
  const selected = services ?? [{ on: "services", namespace: null, prefix: "" }];
  return {
    token: null,
    rights: new Rights(
      selected.map((one) => ({ ...one, right: "read" })),
      "default",
    ),
  };
}

/** For the audit trail and histories. */
export function originOf({ request, token }: Pick<Identity, "token"> & { readonly request: Origin }): Origin {
  return { protocol: request.protocol, address: request.address, person: token?.login?.person };
}
