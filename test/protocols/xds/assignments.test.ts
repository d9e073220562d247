import { expect, test, vi } from "vitest";
import { Assignments } from "../../../src/protocols/xds/assignments.ts";
import { wantedBy } from "../../../src/protocols/xds/names.ts";
import { linksNamespace } from "../../../src/base/lib/link-marks.ts";
import { register } from "../../support/values/commands.ts";
import { localCore } from "../../support/clusters/local-core.ts";

test("nothing follows the links for a service once its two subscribers have left", async () => {
  const { core, member } = localCore();
  const assignments = new Assignments(core);
  const subscribers = [0, 1].map(() => ({ changed: () => {}, lost: () => {} }));
  const feeds = subscribers.map((one) =>
    assignments.subscribe(core.own, "web", wantedBy("web", "default"), one),
  );
  const services = vi.spyOn(member.registry, "services");
  const readsOfLinksAfterChange = async (id: string): Promise<number> => {
    services.mockClear();
    member.commit({ ...register(id, {}, "link"), namespace: linksNamespace });
    await member.awaitWatches(member.registry.revision, 30_000);
    return services.mock.calls.filter(([namespace]) => namespace === linksNamespace).length;
  };
  expect(await readsOfLinksAfterChange("a")).toBe(1);
  for (const [i, feed] of feeds.entries()) feed.unsubscribe(subscribers[i]!);
  expect(await readsOfLinksAfterChange("b")).toBe(0);
});
