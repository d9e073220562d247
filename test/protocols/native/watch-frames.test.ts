import { expect, test } from "vitest";
import { RecentFrames } from "../../../src/protocols/native/watch/frames.ts";
import { Harness } from "../../state/machine/harness.ts";
import { register } from "../../support/values/commands.ts";

test("the frames of large instances are kept for fewer changes", () => {
  const tags = Array.from({ length: 8 }, (_, i) => String(i).padEnd(16_384));
  const { instance } = new Harness().ok(register("a", { tags }));
  const recent = new RecentFrames();
  const framesOf = (revision: number): unknown => recent.of({ type: "put", revision, instance });
  const frames = Array.from({ length: 100 }, (_, revision) => framesOf(revision));
  expect(framesOf(99)).toBe(frames[99]);
  expect(framesOf(0)).not.toBe(frames[0]);
});
