// What the package offers for a program's tests: `TestRegistry`, and a real member.

import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import { Registry } from "../../src/client/registry.ts";
import { startMember, TestRegistry } from "../../src/client/testing.ts";
import type { declaration } from "../../src/serving/input/registration.ts";
import { registryLimits as limits } from "../../src/state/registry/limits.ts";
import { serve } from "../protocols/native/harness.ts";

/** The largest value that is allowed, and one beyond it. */
const around = (max: number, make: (size: number) => unknown): unknown[] => [make(max), make(max + 1)];
const letters = (size: number): string => "a".repeat(size);
const names = (size: number): string[] => Array.from({ length: size }, (_, i) => `k${i}`);
const odd = [null, "", "x", "\ud800", -1, 0, 0.5, true, [], {}];
const values: Record<keyof typeof declaration | "other", readonly unknown[]> = {
  host: ["::1", "[::1]", "a:80", "1.2.3", "a..b", "-a", "a_b.", ...around(limits.hostChars, letters)],
  port: around(65_535, Number),
  scheme: ["h2c", "2", ...around(limits.schemeChars, letters)],
  version: around(limits.versionChars, letters),
  zone: around(limits.zoneChars, letters),
  weight: around(limits.weightMax, Number),
  tags: [
    [1],
    [""],
    ...around(limits.tags, names),
    ...around(limits.tagChars, (size) => [letters(size)]),
    names(9).map((name) => name.padEnd(limits.textChars / 8, "a")),
  ],
  metadata: [
    { build: 42 },
    { build: null },
    { build: "" },
    ...around(limits.metadataPairs, (size) => Object.fromEntries(names(size).map((name) => [name, "v"]))),
    ...around(limits.metadataKeyChars, (size) => ({ [letters(size)]: "v" })),
    ...around(limits.metadataValueChars, (size) => ({ key: letters(size) })),
  ],
  status: ["up", "starting", "draining", "down"],
  ttlMs: [...around(limits.ttlMsMin - 1, Number), ...around(limits.ttlMsMax, Number)],
  other: [],
};

test("TestRegistry accepts and refuses the same names and fields as a member", async () => {
  const [fake, member] = [await TestRegistry.start(), await serve()];
  onTestFinished(() => fake.stop());
  const address = { host: "h", port: 80 };
  const compare = async (method: string, path: string, fields: object): Promise<void> => {
    const body = JSON.stringify(fields);
    const send = async (url: string): Promise<number> => {
      const response = await fetch(`${url}/v1${path}`, {
        method,
        body,
        headers: { "content-type": "application/json" },
      });
      await response.text();
      return response.ok ? 200 : response.status;
    };
    expect(await send(fake.urls[0]!), `${method} ${path} ${body.slice(0, 80)}`).toBe(await send(member.url));
  };
  for (const name of ["orders%2Feu", "100%25", "a%0Ab", letters(513)]) {
    await compare("PUT", `/services/${name}/instances/a`, address);
    await compare("PUT", `/services/web/instances/${name}`, address);
    await compare("PUT", `/namespaces/${name}/services/web/instances/a`, address);
  }
  const path = "/services/web/instances/a";
  await compare("PUT", path, {});
  for (const [field, own] of Object.entries(values))
    for (const value of [...odd, ...own]) {
      await compare("PUT", path, { ...address, [field]: value });
      await compare("PUT", path, address);
      await compare("PATCH", path, { [field]: value });
    }
});

test("startMember starts a real member, whatever the shell says of another cluster (long)", async () => {
  vi.stubEnv("ROLLCALL_AUTH_TOKENS_FILE", "/no/file");
  onTestFinished(() => void vi.unstubAllEnvs());
  await using member = await startMember({
    command: fileURLToPath(new URL("../../scripts/rollcall", import.meta.url)),
  });
  const registry = new Registry({ servers: member.url, deregisterOnExit: false, timeoutMs: 60_000 });
  await registry.register({ service: "web", host: "10.0.0.7", port: 80 });
  const { body } = await registry.call({ method: "GET", path: "/v1/services/web/history" });
  expect(body).toMatchObject({ events: [{ type: "registered" }] });
  await registry.close();
  await member.stop();
  await expect(fetch(member.url)).rejects.toThrow("fetch failed");
});

test("startMember says what to install, or why the member has exited", async () => {
  await expect(startMember({ command: "/no/rollcall" })).rejects.toThrow("Install the package rollcall");
  await expect(startMember({ command: process.execPath })).rejects.toThrow(
    /it has exited[^]*MODULE_NOT_FOUND/,
  );
});
