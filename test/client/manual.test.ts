// The manual's page on the Node client: each example runs, and its tables have exactly the options of the types.

import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { optionsOf } from "../../src/client/options.ts";
import { Registry, type RegistryEvents, type ServiceEvents } from "../../src/client/registry.ts";
import { serve } from "../protocols/native/harness.ts";
import {
  examples,
  exampleWith,
  page,
  startGreeter,
  expectStopWithoutFailedCall,
} from "../support/manual/client-page.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";

/** The names in the first column of the tables that follow the text, up to the next heading. */
function namesAfter(text: string): readonly string[] {
  const [section = ""] = page.slice(page.indexOf(text) + text.length).split(/^#+ /m);
  const cells = Array.from(section.matchAll(/^\| (`.*?) \|/gm), ([, cell]) => cell!);
  return cells.flatMap((cell) => cell.match(/\w+/g) ?? []).toSorted();
}

test.for(Object.entries(optionsOf))("the page lists the options of %s, and no others", ([call, options]) => {
  const name = call.replace("new ", "").replace(/^./, (first) => first.toUpperCase());
  expect(namesAfter(`### ${name} options`)).toEqual(Object.keys(options).toSorted());
});

test("the page lists every event", () => {
  const events: Record<keyof RegistryEvents | keyof ServiceEvents, true> = {
    waiting: true,
    registered: true,
    lost: true,
    regained: true,
    superseded: true,
    refused: true,
    attempt: true,
    ejected: true,
    change: true,
    stale: true,
    fresh: true,
  };
  expect(namesAfter("## Events and errors")).toEqual(Object.keys(events).toSorted());
});

test("every whole program of the page has a test", () => {
  const firstImports = examples.flatMap((code) => /^import .* from "(.*)";/.exec(code)?.[1] ?? []);
  // In readme.test.ts, below, twice in compatibility/node-frameworks/, and below.
  expect(firstImports).toEqual(["node:http", "express", "fastify", "@nestjs/common", "@rollcall/client"]);
});

const fragments = examples.filter((code) => !code.startsWith("import "));

test.for(fragments.map((code) => ({ code, first: code.split("\n")[0] })))(
  "this example runs: $first",
  async ({ code }) => {
    const served = await serve();
    const registry = new Registry({ servers: served.url, deregisterOnExit: false, timeoutMs: 60_000 });
    const server = createServer((_request, response) => response.end("ok")).listen(0, "127.0.0.1");
    onTestFinished(async () => {
      await registry.close();
      await once(server.close(), "close");
    });
    await registry.register({ service: "payments", server });
    // What the examples take from the reader's program.
    const program = {
      registry,
      server,
      payments: registry.service("payments"),
      body: "{}",
      db: { ping: () => Promise.resolve({ ok: true }) },
      log: { info: () => {}, warn: () => {} },
      histogram: { record: () => {} },
      report: () => {},
      axios: { get: (url: string) => fetch(url).then((response) => response.text()) },
    };
    const AsyncFunction = (async () => {}).constructor as new (
      ...text: string[]
    ) => (...values: unknown[]) => Promise<void>;
    await new AsyncFunction(...Object.keys(program), `{${code}}`)(...Object.values(program));
    // Listeners of an example run too.
    expect(await (await program.payments.fetch("/")).text()).toBe("ok");
  },
);

/** Returns the command that runs the program with the client's sources. */
function commandFor(code: string): string {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-example-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const modules = {
    "@rollcall/client": new URL("../../src/client/registry.ts", import.meta.url),
    "@rollcall/client/testing": new URL("../../src/client/testing.ts", import.meta.url),
    express: new URL("../../node_modules/express/index.js", import.meta.url),
  };
  const here = Object.entries(modules).reduce(
    (text, [name, url]) => text.replace(`"${name}"`, `"${url.href}"`),
    code,
  );
  writeFileSync(join(folder, "main.mjs"), here);
  return `${process.execPath} ${join(folder, "main.mjs")}`;
}

test("the example of a test runs, and ends by itself (long)", async () => {
  const program = new ShellProcess(commandFor(exampleWith("@rollcall/client/testing")));
  expect([await program.ended(), program.output]).toEqual([0, "http://10.0.0.7:8080\n"]);
});

test("the Express example stops without a failed call (long)", async () => {
  await expectStopWithoutFailedCall(commandFor(exampleWith("express")));
});

test("a program that closes its server and exits has left the list, and has printed one warning (long)", async () => {
  const handler = `const server = app.listen(0);\nprocess.on("SIGTERM", () => server.close(() => process.exit(0)));\n`;
  const usual = `${exampleWith("express")}console.log("ready");`
    .replace("server: app.listen(0)", "server")
    .replace(/^process\.on[^]*?^\}\);\n/m, handler);
  const { program, statuses } = await startGreeter(commandFor(usual));
  await program.printed("ready");
  program.signal("SIGTERM");
  expect([await program.ended(), statuses()]).toEqual([0, []]);
  expect(program.output.match(/registry\.shutDown\(\)/g)).toHaveLength(1);
});
