import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { selectKeys } from "../../../../src/protocols/common/keys/key-selection.ts";
import { policies } from "../../../../src/serving/policy.ts";
import { localCore, aRequest } from "../../../support/clusters/local-core.ts";
import { waitFor } from "../../../../src/serving/follow/wait.ts";

test("a request whose client has gone before does not wait", async () => {
  const { core } = localCore();
  const caller = core.identify(aRequest(new PassThrough().destroy()), policies.readKeys);
  const end = await waitFor(caller, { awaited: [selectKeys({ name: "a" })], waitMs: 600_000 });
  expect(end).toBe("clientGone");
});
