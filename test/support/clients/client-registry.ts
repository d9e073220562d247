/** A client of a registry for tests, both closed at the end of the test. */

import { onTestFinished } from "vitest";
import { Registry, type RegistryEnvironment, type RegistryOptions } from "../../../src/client/registry.ts";
import { TestRegistry } from "../../../src/client/testing.ts";
import { freePortRun } from "../machine/free-ports.ts";

/**
 * The client draws zeros: it begins at n1, takes the next one in order, and never waits between rounds. Its
 * time limits are such that no machine is too slow for them.
 */
export async function startClient(
  members = 1,
  options: Partial<RegistryOptions> = {},
  environment: Partial<RegistryEnvironment> = {},
): Promise<{ readonly fake: TestRegistry; readonly registry: Registry }> {
  // Tests kill and revive n1, and no other server may get its port meanwhile.
  const fake = await TestRegistry.start(members, await freePortRun([0]));
  fake.renewAfterMs = 50;
  const unhurried = { timeoutMs: 60_000, attemptTimeoutMs: 60_000, watchIdleMs: 60_000 };
  const registry = new Registry(
    { servers: fake.urls, deregisterOnExit: false, ...unhurried, ...options },
    { random: () => 0, session: "s1", ...environment },
  );
  onTestFinished(async () => {
    await registry.close();
    await fake.stop();
  });
  return { fake, registry };
}
