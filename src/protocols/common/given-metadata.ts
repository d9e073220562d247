/** The metadata that a program gave its instance, without what gateways keep there for themselves. */

import type { Declaration } from "../../state/registry/model.ts";

export function givenMetadata({ metadata }: Pick<Declaration, "metadata">): Declaration["metadata"] {
  return metadata.filter(([key]) => !key.startsWith("rollcall."));
}
