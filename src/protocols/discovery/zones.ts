/**
 * The zones of a namespace. kratos takes only the instances of its own zone, and does not send that zone. So an instance
 * without a zone is listed in every zone that is known.
 */

import type { Instance } from "../../state/registry/model.ts";
import type { InstanceIndex } from "../common/instance-feed.ts";

/** Each zone repeats the instances in a response. Further zones are ignored. */
const zonesMax = 32;

export class Zones implements InstanceIndex {
  readonly names = new Set<string>();
  /** The revision at which the newest zone appeared. */
  revision = 0;

  put({ declared: { zone }, revision }: Instance): void {
    if (zone === null || this.names.has(zone) || this.names.size === zonesMax) return;
    this.names.add(zone);
    this.revision = Math.max(this.revision, revision);
  }

  /** A zone stays when its last instance leaves, because consumers may still run there. */
  delete(): void {}
}
