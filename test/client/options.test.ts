import { expect, test } from "vitest";
import { Registry } from "../../src/client/registry.ts";

/** As plain JavaScript gives it. */
const misspelt = (option: string): object => ({ [option]: 1 });

test("a misspelt option is an error that lists the right ones", async () => {
  expect(() => new Registry(misspelt("timeoutMS"))).toThrow(
    /^\[invalid_argument\] new Registry has no option timeoutMS\. Its options are .*timeoutMs/,
  );
  await using registry = new Registry({ addresses: {}, deregisterOnExit: false });
  expect(() => registry.service("web", misspelt("perferZone"))).toThrow(/no option perferZone.*preferZone/);
  await expect(registry.register({ service: "web", ...misspelt("healt") })).rejects.toThrow(
    /no option healt\..*health/,
  );
  await expect(registry.register({ service: "web", ...misspelt("name") })).rejects.toThrow(
    "Did you mean service?",
  );
  await expect(registry.elect("nightly", misspelt("lease"))).rejects.toThrow(
    "elect has no option lease. Its options are namespace, ttlMs, version, signal.",
  );
});
