/** What every command needs to ask members over HTTP. */

import type { HttpTransport, MemberResponse, TransportError } from "../../client/cluster/transport.ts";
import { isCertificateRefused, unknownAuthority } from "../../base/lib/connection-failure.ts";

/** The members to ask, and how. */
export interface Connection {
  /** Client URLs of members, in the order in which they are asked. */
  readonly servers: readonly string[];
  /** How long a command waits for its response. */
  readonly timeoutMs: number;
  readonly token: string | null;
  readonly transport: HttpTransport;
  /** The option or variable that names a CA. With one, no token is sent without TLS. */
  readonly ca?: string | undefined;
}

/** How old the response may be, milliseconds. */
export function staleMsOf({ headers }: MemberResponse): number {
  return Number(headers["rollcall-stale-ms"] ?? 0);
}

/** Why there is no response from a member, in a few words. */
export function reasonOf({ reason }: Pick<TransportError, "reason">): string {
  return reason === unknownAuthority ? `${reason}: name it with --ca-file` : reason;
}

/** `silent`: it accepts connections and does not respond. `untrusted`: its certificate was refused. */
export function kindOf({ kind, sent, cause }: TransportError): "silent" | "unreached" | "untrusted" {
  if (isCertificateRefused(cause)) return "untrusted";
  return kind === "timeout" && sent ? "silent" : "unreached";
}
