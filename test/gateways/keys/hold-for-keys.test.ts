import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, test } from "vitest";
import { holdForKeys } from "../../../src/gateways/keys/hold-for-keys.ts";
import { openExchange } from "../../../src/ports/exchange.ts";
import { LegacyHub } from "../../../src/ports/legacy.ts";
import { localCore } from "../../support/local-core.ts";

test("a request whose client has gone before does not wait", async () => {
  const { core, member } = localCore();
  const hub = new LegacyHub(core);
  const request = new IncomingMessage(new Socket());
  const response = new ServerResponse(request).destroy();
  const exchange = openExchange(request, response, { priority: "read", protocol: "consul" }, () => {});
  const hasChanged = await holdForKeys({ member, hub, exchange }, [{ name: "a" }], {
    after: 0,
    waitMs: 600_000,
  });
  expect(hasChanged).toBe(false);
});
