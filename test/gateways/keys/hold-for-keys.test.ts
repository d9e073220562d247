import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { holdForKeys } from "../../../src/gateways/keys/hold-for-keys.ts";
import { openExchange } from "../../../src/ports/exchange.ts";
import { defaultWatchLimits, WatchHub } from "../../../src/http/watch/hub.ts";
import { Metrics } from "../../../src/observability/metrics.ts";
import { LocalMember } from "../../support/local-member.ts";

test("a request whose client has gone before does not wait", async () => {
  const member = new LocalMember();
  const hub = new WatchHub(member, defaultWatchLimits, new Metrics({ member: "n1", version: "0.0.0-test" }));
  onTestFinished(() => hub.stop(() => 0));
  const request = new IncomingMessage(new Socket());
  const response = new ServerResponse(request).destroy();
  const exchange = openExchange(request, response, "read", () => {});
  const hasChanged = await holdForKeys({ member, hub, exchange }, [{ name: "a" }], {
    after: 0,
    waitMs: 600_000,
  });
  expect(hasChanged).toBe(false);
});
