import { expect, test } from "vitest";
import { InstanceFeed } from "../../../src/protocols/common/instance-feed.ts";
import { register } from "../../support/values/commands.ts";
import { localCore } from "../../support/clusters/local-core.ts";

test("an index is kept only for a namespace that exists, because a request can name any", async () => {
  const { core, member } = localCore();
  await member.submit(register("a"), { timeoutMs: 1_000, idempotencyKey: null, by: null });
  const feed = new InstanceFeed(core, () => ({ put: () => {}, delete: () => {} }));
  expect(feed.indexOf("default")).toBe(feed.indexOf("default"));
  expect(feed.indexOf("unknown")).not.toBe(feed.indexOf("unknown"));
});
