/** How far the members have come on their way to TLS between each other, and what the next step is. */

import type { Cluster, ClusterMember } from "../types.ts";
import { verdict, type Verdict } from "./verdict.ts";

/** `own`: the responses of single members. A member that is cut off is known only from its own. */
export function onPeerTls({ members }: Cluster, own: readonly Cluster[]): readonly Verdict[] {
  const rowOf = (member: ClusterMember): ClusterMember | undefined =>
    own.find((one) => one.member === member.id)?.members.find(({ id }) => id === member.id);
  const all = members.map((member) => ({ id: member.id, ...(rowOf(member)?.peerTls ?? member.peerTls) }));
  const inMode = (wanted: string | undefined): string[] =>
    all.filter(({ mode }) => mode === wanted).map(({ id }) => id);
  const [plain, both, tls, unknown] = [inMode("plain"), inMode("both"), inMode("tls"), inMode(undefined)];
  if (plain.length > 0 && tls.length > 0)
    return [
      verdict("peer_tls_mismatch", {
        problem: `Members with only TLS (${tls.join(", ")}) cannot talk to members without a certificate (${plain.join(", ")}).`,
        advice: `Restart ${plain.join(", ")} with a certificate and --peer-tls-mode both, or else ${tls.join(", ")} with --peer-tls-mode both.`,
      }),
    ];
  if (both.length === 0) return [];
  const notYet = (problem: string, advice: string): readonly Verdict[] => [
    verdict("peer_tls_incomplete", { problem, advice }),
  ];
  if (plain.length > 0)
    return notYet(
      `Some members still talk to the others without TLS: ${plain.join(", ")}.`,
      "Restart them one at a time, with a certificate and --peer-tls-mode both.",
    );
  if (unknown.length > 0)
    return notYet(
      `It is not known whether ${unknown.join(", ")} can use TLS with the other members.`,
      "Keep --peer-tls-mode both until every member runs and is connected.",
    );
  const missing = all.flatMap(({ id: from, reached = [] }) =>
    all.filter(({ id }) => id !== from && !reached.includes(id)).map(({ id }) => `${from} to ${id}`),
  );
  if (missing.length > 0)
    return notYet(
      `TLS does not work between all members: ${missing.join(", ")}.`,
      `Keep --peer-tls-mode both. The log line "talking to peer without TLS" has the reason. A corrected certificate is read without a restart.`,
    );
  return [
    verdict("peer_tls_ready", {
      problem: `All members reach each other with TLS, but some still accept plain connections: ${both.join(", ")}.`,
      advice:
        "It is safe to close: restart them one at a time, without --peer-tls-mode both, and with https:// in the peer URLs.",
    }),
  ];
}
