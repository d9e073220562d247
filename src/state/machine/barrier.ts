/**
 * Stops a release from before version 7 of the commands with the right advice, when it is started on an upgraded state.
 *
 * Such a release reads records in order of their keys, and learns the version only from `meta`. Before that it would
 * fail on fields that it does not know, as if the folder were damaged. This record comes first, and the release quotes
 * its key in the error.
 */

import { Recorded } from "../common/records.ts";

export class Barrier extends Recorded {
  override readonly recordKey = "barrier/run the release that the other members run";

  override recordValue(): readonly unknown[] {
    return [];
  }
}
