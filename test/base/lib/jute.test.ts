import { expect, test } from "vitest";
import { JuteReader, JuteWriter, uncopiedBytesMin } from "../../../src/base/lib/jute.ts";

test.for([0, uncopiedBytesMin - 1, uncopiedBytesMin])(
  "a field of %i bytes keeps its place among the others, also in an appended message",
  (size) => {
    const field = Buffer.alloc(size, 7);
    const body = new JuteWriter().buffer(field).text("between").buffer(field);
    const message = new JuteWriter().int(1).append(body).int(2);
    expect(message.frameParts().includes(field)).toBe(size >= uncopiedBytesMin);
    const frame = message.frame();
    const reader = new JuteReader(frame);
    const isField = (): boolean => field.equals(reader.buffer()!);
    expect([reader.int(), reader.int(), isField(), reader.text(), isField(), reader.int()]).toEqual([
      frame.length - 4,
      1,
      true,
      "between",
      true,
      2,
    ]);
    expect(reader.hasMore).toBe(false);
  },
);
