import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { expect, test } from "vitest";
import { selectKeys } from "../../../src/protocols/common/keys/key-selection.ts";
import { arrivalOf, openExchange } from "../../../src/serving/listeners/http/exchange.ts";
import { policies } from "../../../src/serving/policy.ts";
import { localCore } from "../../support/local-core.ts";

test("a request whose client has gone before does not wait", async () => {
  const { core } = localCore();
  const request = new IncomingMessage(new Socket());
  const response = new ServerResponse(request).destroy();
  const exchange = openExchange(request, response, { priority: "read", protocol: "consul" }, () => {});
  const caller = core.identify(arrivalOf(exchange), policies.readKeys);
  const end = await caller.waitFor({ awaited: [selectKeys({ name: "a" })], waitMs: 600_000 });
  expect(end).toBe("clientGone");
});
