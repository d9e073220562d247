import type { Core } from "../../../../src/serving/contract.ts";
import { localCore } from "../../../support/clusters/local-core.ts";
import type { LocalMember } from "../../../support/clusters/local-member.ts";

export type ServedMember = LocalMember & { readonly core: Core };

/** A member with the core that watches of keys need. */
export function servedMember(): ServedMember {
  const { member, core } = localCore();
  return Object.assign(member, { core });
}
