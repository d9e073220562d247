/** The other regions that links copy into this cluster, for the protocols that have a word for them. */

import { linkOf, recordId } from "../../api/diagnosis/links.ts";
import { linksNamespace, regionNamespace } from "../../base/lib/link-marks.ts";
import type { Core } from "../../serving/contract.ts";

export interface Region {
  readonly name: string;
  /** Holds the region's instances. */
  readonly namespace: string;
  readonly link: string;
}

/** Any change of a link is a change of this. */
export const allLinks = { namespace: linksNamespace, prefix: "" } as const;

/** The regions whose instances of this namespace are here. A cluster has few links. */
export function regionsOf({ own: { view } }: Core, namespace: string): readonly Region[] {
  return view.services(linksNamespace).flatMap(({ name: link }) => {
    const record = new Map(
      view.instance({ namespace: linksNamespace, service: link, id: recordId })?.declared.metadata,
    );
    const name = record.get("region");
    return name && record.get("namespace") === namespace
      ? [{ name, namespace: regionNamespace(namespace, name), link }]
      : [];
  });
}

/** How long the link has been unable to copy the region: 0 while it can, and Infinity if no process of it works. */
export function silenceMsOf({ own: { view } }: Core, { link }: Region): number {
  const instances = view
    .instances(linksNamespace, link)
    .map(({ id, declared }) => ({ id, metadata: Object.fromEntries(declared.metadata) }));
  const report = linkOf(link, instances)?.report;
  if (!report) return Number.POSITIVE_INFINITY;
  return Math.max(0, ...report.failures.map(({ since }) => Date.now() - since || 0));
}
