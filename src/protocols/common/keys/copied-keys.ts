/** A key that a link has copied is identical to its original. So the instance that it announces gets the link's mark here. */

import { recordId } from "../../../api/diagnosis/links.ts";
import type { DescribedInstance } from "../../../state/keyspace/model.ts";
import { isLeaseOfLink, isLinkLease, linkMarks, linksNamespace } from "../../../base/lib/link-marks.ts";
import type { RegistryView } from "../../../state/registry/view.ts";

/** `linkOf` returns the name of the link that holds the key, or null. */
export function withOrigin(
  described: DescribedInstance | undefined,
  linkOf: () => string | null,
): DescribedInstance | undefined {
  const link = described === undefined ? null : linkOf();
  if (described === undefined || link === null) return described;
  const metadata = described.declared.metadata.filter(([key]) => key !== linkMarks.origin);
  return {
    ...described,
    declared: { ...described.declared, metadata: [...metadata, [linkMarks.origin, link]] },
  };
}

/** The link of this cluster that has granted a lease of etcd. */
export function linkOfLease(registry: RegistryView, lease: bigint): string | null {
  if (!isLinkLease(lease)) return null;
  const hasKey = ({ name: service }: { readonly name: string }): boolean =>
    registry
      .instance({ namespace: linksNamespace, service, id: recordId })
      ?.declared.metadata.some(([key, mark]) => key === "mark" && isLeaseOfLink(lease, mark)) === true;
  return registry.services(linksNamespace).find(hasKey)?.name ?? null;
}
