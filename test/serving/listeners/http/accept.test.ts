import { expect, test } from "vitest";
import { preferred } from "../../../../src/serving/listeners/http/accept.ts";

test("the client's preference decides, then what it names rather than covers, then the order of its header", () => {
  const cases: [header: string | undefined, choice: string | null][] = [
    [undefined, null],
    ["", null],
    ["text/html", null],
    ["text/b", "text/b"],
    ["text/b, text/a", "text/b"],
    ["text/b;q=0.5, text/a", "text/a"],
    ["*/*, text/b", "text/b"],
    ["*/*", "text/a"],
    ["text/*", "text/a"],
    ["text/*, text/a;q=0", "text/b"],
    ["Text/B ; q=0.1", "text/b"],
  ];
  for (const [header, choice] of cases) expect(preferred(header, ["text/a", "text/b"]), header).toBe(choice);
});
