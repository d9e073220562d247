/** Each adapter against the gateway of a second Rollcall. `test/compatibility/links/` has the real servers. */

import { test } from "vitest";
import { move, startRollcall } from "../../links/move.ts";
import { protocols, type ProtocolName } from "../../links/protocols.ts";

test.for(Object.keys(protocols) as ProtocolName[])(
  "providers and keys move in from %s, and back",
  async (name) => {
    // A takeover takes seconds, and only ZooKeeper's copies depend on the process that wrote them.
    await move(name, await startRollcall(name), { isLinkKilled: name === "zookeeper" });
  },
);
