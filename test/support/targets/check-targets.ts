/** HTTP servers on the loopback interface for members to check. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

export class CheckTargets {
  readonly ports: number[] = [];
  /** The status with which a target responds to a member; null for no response. A promise delays the response. */
  respond: (target: number, member: string) => Promise<number> | number | null = () => 200;
  /** The probes so far. */
  readonly seen: { readonly target: number; readonly member: string }[] = [];

  /** They end with the test. */
  static async start(count: number): Promise<CheckTargets> {
    const targets = new CheckTargets();
    for (let target = 0; target < count; target += 1) {
      const server = createServer(({ headers }, response) => {
        const [, member = ""] = /\((.*)\)/.exec(headers["user-agent"] ?? "") ?? [];
        targets.seen.push({ target, member });
        const status = targets.respond(target, member);
        if (status !== null) void Promise.resolve(status).then((code) => response.writeHead(code).end());
      });
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      onTestFinished(() => server.close().closeAllConnections());
      targets.ports.push((server.address() as AddressInfo).port);
    }
    return targets;
  }
}
