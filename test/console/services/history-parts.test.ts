import { expect, test } from "vitest";
import type { Json } from "../../../src/api/types.ts";
import { joined } from "../../../src/console/services/history-parts.ts";

const part = (revisions: readonly number[], next?: string): Json<"recentEvents"> => ({
  events: revisions.map((revision) => ({ revision, at: "", type: "expired", service: "web", id: "a1" })),
  ...(next !== undefined && { next }),
});

test("new events come before the older ones that were asked for, and each is there once", () => {
  expect(joined(part([9, 8, 7], "7"), part([8, 7, 6, 5], "5"))).toEqual(part([9, 8, 7, 6, 5], "5"));
});

test("when events between them are missing, the older ones are left out", () => {
  expect(joined(part([19, 18], "18"), part([8, 7], "7"))).toEqual(part([19, 18], "18"));
});
