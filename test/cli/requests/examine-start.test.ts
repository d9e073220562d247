// `doctor -- serve …` names what the command line refuses before a member reads its own options.

import { expect, test, vi } from "vitest";
import { rollcall } from "../commands.ts";

const serve = ["serve", "--id", "n1", "--members", "n1=http://127.0.0.1:7501"];

test.for([
  ["--namespace", "prod"],
  ["--server", "127.0.0.1:7401"],
  ["--token", "secret"],
  ["--output", "json"],
  ["--timeout", "5s"],
  ["--ca-file", "/nonexistent/ca.crt"],
])("doctor gives the reason for which serve refuses %s", async (option) => {
  const start = await rollcall(...serve, ...option);
  const { status, printed } = await rollcall("doctor", "--", ...serve, ...option);
  expect([start.status, status]).toEqual([2, 1]);
  expect(printed).toContain(start.noted.replace("rollcall: ", "would not start with this release. "));
});

test("doctor accepts the variables of other commands, as serve does", async () => {
  vi.stubEnv("ROLLCALL_NAMESPACE", "prod");
  vi.stubEnv("ROLLCALL_TOKEN", "secret");
  expect(await rollcall("doctor", "--", ...serve)).toMatchObject({
    status: 0,
    printed: expect.stringContaining("work with this release"),
  });
});
