// The package as users get it: built by `npm pack`, without dependencies, for import and require, with types.

import { execFile } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "vite";
import { afterAll, beforeAll, expect, test } from "vitest";
import { appWithPackedClient } from "../support/clients/packed-client.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const run = promisify(execFile);
let app = "";

// The types of Node are all that it needs beside itself.
beforeAll(() => void (app = appWithPackedClient(["@types/node", "undici-types"])));

afterAll(() => rmSync(app, { recursive: true, force: true }));

test.each([
  {
    file: "module.mjs",
    text: `import { Registry } from "@rollcall/client"; import { TestRegistry } from "@rollcall/client/testing";
      console.log(typeof Registry, typeof TestRegistry);`,
  },
  {
    file: "common.cjs",
    text: `const { Registry } = require("@rollcall/client"); const { TestRegistry } = require("@rollcall/client/testing");
      console.log(typeof Registry, typeof TestRegistry);`,
  },
  {
    file: "both.mjs",
    text: `import { createRequire } from "node:module"; import * as one from "@rollcall/client";
      const other = createRequire(import.meta.url)("@rollcall/client");
      console.log(typeof one.Registry, one.RegistryError === other.RegistryError ? "function" : "two copies");`,
  },
])("$file loads it", async ({ file, text }) => {
  writeFileSync(join(app, file), text);
  const { stdout } = await run(process.execPath, [file], { cwd: app });
  expect(stdout).toBe("function function\n");
});

test("a bundler makes one module of a program with it", async () => {
  const text = `import { Registry } from "@rollcall/client";
    const registry = new Registry({ addresses: { a: "http://127.0.0.1:1" }, fetch: async () => new Response("hello") });
    console.log(await (await registry.service("a").fetch("/")).text());
    await registry.close();`;
  writeFileSync(join(app, "bundled.mjs"), text);
  await build({
    root: app,
    configFile: false,
    logLevel: "error",
    ssr: { noExternal: true },
    build: {
      ssr: "bundled.mjs",
      outDir: "bundle",
      rolldownOptions: { output: { entryFileNames: "one.mjs" } },
    },
  });
  rmSync(join(app, "bundled.mjs"));
  expect(readdirSync(join(app, "bundle"))).toEqual(["one.mjs"]);
  expect(readFileSync(join(app, "bundle/one.mjs"), "utf8")).not.toContain("require(");
  const { stdout } = await run(process.execPath, ["bundle/one.mjs"], { cwd: app });
  expect(stdout).toBe("hello\n");
});

const program = `import { createServer } from "node:http";
import {
  Registry,
  RegistryError,
  type Attempt,
  type Declaration,
  type ServiceOptions,
} from "@rollcall/client";
import { TestRegistry } from "@rollcall/client/testing";

export async function main(): Promise<void> {
  const registry = new Registry({ servers: (await TestRegistry.start()).urls });
  const declaration: Declaration = { service: "a", server: createServer(), health: () => true };
  const self = await registry.register(declaration);
  self.on("lost", (reason: "lease_ended" | "not_registered") => console.log(reason));
  const options: ServiceOptions = { policy: "hash", hedgeAfterMs: 10 };
  const status: number = (await registry.service("a", options).fetch("/", { key: "k", idempotent: true }))
    .status;
  registry.on("attempt", (_service, attempt: Attempt) => console.log(attempt.number, status));
  const { token, signal } = await registry.elect("nightly");
  if (signal.reason instanceof RegistryError) console.log(token, signal.reason.outcome);
  const maybe: AbortSignal | undefined = Math.random() > 0.5 ? signal : undefined;
  await registry.service("a").fetch("/", { signal: maybe });
}
`;

test.each([
  { module: "node16", file: "use.cts" },
  { module: "esnext", moduleResolution: "bundler", file: "use.ts" },
])("its types are found with $module in $file", async ({ file, ...options }) => {
  writeFileSync(join(app, file), program);
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    target: "es2022",
    types: ["node"],
    ...options,
  };
  writeFileSync(join(app, "tsconfig.json"), JSON.stringify({ compilerOptions, files: [file] }));
  const { stdout } = await run(join(root, "node_modules/.bin/tsc"), ["--project", app]);
  expect(stdout).toBe("");
});
