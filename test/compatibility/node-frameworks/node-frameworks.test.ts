// The manual's examples for Fastify and NestJS, compiled by strict TypeScript against the packed client.

import { execFileSync } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test, type TestContext } from "vitest";
import { exampleWith, startGreeter, expectStopWithoutFailedCall } from "../../support/manual/client-page.ts";
import { appWithPackedClient } from "../../support/clients/packed-client.ts";
import { build } from "../clients.ts";

/** Returns the command that starts the program. */
function compile(context: TestContext, code: string): string {
  const command = build(context, "node-frameworks/app");
  const folder = dirname(command.replace("node ", ""));
  const packed = appWithPackedClient([]);
  cpSync(join(packed, "node_modules"), join(folder, "node_modules"), { recursive: true });
  rmSync(packed, { recursive: true });
  writeFileSync(join(folder, "main.mts"), code);
  const flags =
    "--ignoreConfig --strict --skipLibCheck --experimentalDecorators --module nodenext --target es2025 --types node";
  execFileSync("node_modules/.bin/tsc", [...flags.split(" "), "main.mts"], { cwd: folder, stdio: "inherit" });
  return command;
}

/** Such as a database pool. */
const openTimer = `setInterval(() => {}, 1000);\nconsole.log("ready");\n`;

test.for([
  { name: "Fastify 5.12.10", module: "fastify" },
  { name: "NestJS 12.9.0", module: "@nestjs/core" },
])("the example for $name stops without a failed call", async ({ module }, context) => {
  await expectStopWithoutFailedCall(compile(context, exampleWith(module) + openTimer));
});

test("NestJS with enableShutdownHooks() leaves the list, and ends by its signal", async (context) => {
  const code = exampleWith("@nestjs/core").replace(
    /^process\.on[^]*?^\}\);\n/m,
    "app.enableShutdownHooks();\n",
  );
  const { program, statuses } = await startGreeter(compile(context, code + openTimer));
  await program.printed("ready");
  program.signal("SIGTERM");
  expect([await program.ended(), statuses()]).toEqual([null, []]);
  expect(program.output).toContain("close the database here");
});
