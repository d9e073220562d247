/**
 * The version, the zone and the protocol of an instance, whichever way it was registered. They are derived when an
 * instance is read. No command may depend on them.
 */

import { hasAtMost } from "../../base/lib/characters.ts";
import { isCopy, linkMarks } from "../../base/lib/link-marks.ts";
import { consulMark, protocolMark } from "../../base/lib/reserved.ts";
import { textLength } from "./declaration.ts";
import { registryLimits } from "./limits.ts";
import { connectionSession, type Declaration, type Instance } from "./model.ts";

const markedProtocols = ["consul", "etcd", "zookeeper", "nacos", "eureka", "discovery", "header"] as const;
type MarkedProtocol = (typeof markedProtocols)[number];

/** These have no field for a version, and older clients none for a zone. Their programs use the metadata. */
const labelledByMetadata: readonly string[] = ["consul", "etcd", "zookeeper"] satisfies MarkedProtocol[];

type Labelled = Pick<Declaration, "version" | "zone" | "metadata">;

export function versionOf(declared: Labelled): string | null {
  return declared.version ?? labelIn(declared, "version", registryLimits.versionChars);
}

export function zoneOf(declared: Labelled): string | null {
  return declared.zone ?? labelIn(declared, "zone", registryLimits.zoneChars);
}

function labelIn({ metadata }: Labelled, name: string, charsMax: number): string | null {
  const value = metadata.find(([key]) => key === name)?.[1] ?? "";
  if (value === "" || !hasAtMost(charsMax, value)) return null;
  const isLabel = metadata.some(
    ([key, protocol]) =>
      key === consulMark ||
      key === linkMarks.consul ||
      (key === protocolMark && labelledByMetadata.includes(protocol)),
  );
  return isLabel ? value : null;
}

/** For a gateway whose instances have no other sign of their protocol. An instance at its limits goes without. */
export function withProtocol(protocol: MarkedProtocol, declared: Declaration): Declaration {
  const metadata = declared.metadata.filter(([key]) => key !== protocolMark);
  const marked = { ...declared, metadata: [...metadata, [protocolMark, protocol] as const] };
  const { metadataPairs, textChars } = registryLimits;
  return metadata.length < metadataPairs && textLength(marked) <= textChars ? marked : declared;
}

/** Null for our own API. `link`: it is a copy of an instance of another registry or region. */
export function protocolOf({ declared: { metadata }, session }: Instance): MarkedProtocol | "link" | null {
  // Only Nacos' gRPC clients have such sessions.
  if (session?.startsWith(connectionSession) === true) return "nacos";
  if (isCopy(metadata)) return "link";
  for (const [key, value] of metadata) {
    if (key === consulMark) return "consul";
    if (key === protocolMark) return markedProtocols.find((protocol) => protocol === value) ?? null;
  }
  return null;
}
