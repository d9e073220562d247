/** One target group for each instance, because every instance has its own labels. */

import { givenMetadata } from "../../base/lib/reserved.ts";
import { effective, type Instance } from "../../state/registry/model.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";

interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export function targetOf(instance: Instance): TargetGroup {
  const shown = effective(instance);
  const { tags } = shown;
  const labels = {
    namespace: instance.namespace,
    service: instance.service,
    id: instance.id,
    status: shown.status,
    scheme: shown.scheme ?? "",
    version: shown.version ?? "",
    zone: shown.zone ?? "",
    // With a comma at both ends, a rule can match `,blue,` wherever the tag stands.
    tags: tags.length === 0 ? "" : `,${tags.join(",")},`,
    ...Object.fromEntries(givenMetadata(shown).map(([key, value]) => [`metadata_${labelName(key)}`, value])),
  };
  return {
    targets: [hostAndPort(shown)],
    labels: Object.fromEntries(
      Object.entries(labels).map(([name, value]) => [`__meta_rollcall_${name}`, value]),
    ),
  };
}

/** Label names have letters, digits and underscores only. */
function labelName(key: string): string {
  return key.replaceAll(/[^A-Za-z0-9_]/g, "_");
}
