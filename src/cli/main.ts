#!/usr/bin/env node
/**
 * The `rollcall` command. This file imports nothing at the start and uses no recent syntax, so that an old Node gets as
 * far as the sentence about its version.
 */

import type { CodeCache } from "./startup/code-cache.ts";

/** The same as `engines` in package.json. */
const oldestNode = 26;
/** The exit status that a shell reports for SIGPIPE. */
const brokenPipe = 141;

async function main(): Promise<void> {
  // Node would open its debugger, in which any program on the machine can run code. Consul's operators send this signal.
  process.on("SIGUSR1", () => {});

  if (Number.parseInt(process.versions.node) < oldestNode) {
    process.stderr.write(
      `rollcall: needs Node ${oldestNode} or newer, and this is ${process.versions.node}.\n`,
    );
    process.exit(1);
  }

  // The members of `dev` get the settings from this process. A link, too, runs for long and reads from the network.
  const [command = "", action] = process.argv.slice(2);
  let cache: CodeCache | null = null;
  if (["serve", "dev"].includes(command) || (/^links?$/.test(command) && action === "run"))
    (await import("./startup/member-process.ts")).useMemberSettings(() => cache?.save());
  if (command === "agent") (await import("./startup/member-process.ts")).useAgentSettings();
  if (command === "proxy" || (command === "run" && process.argv.some((word) => /^--call(=|$)/.test(word))))
    (await import("./startup/member-process.ts")).useProxySettings();
  // A reload must not end a member that is still loading its code. It will read its certificates and tokens anyway.
  if (["serve", "agent"].includes(command) && !process.stdout.isTTY) process.on("SIGHUP", () => {});

  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // The reader has closed the pipe, as in `rollcall services | head`.
    if (error.code === "EPIPE") process.exit(brokenPipe);
    // The terminal has closed. SIGHUP says so too, and lets the command end properly.
    if (error.code === "EIO" && process.stdout.isTTY) return;
    process.stderr.write(`rollcall: the output cannot be written: ${error.message}\n`);
    process.exit(1);
  });
  // Node's stream for a file does not notice that a full disk took only a part of a write.
  const { fstatSync, writeFileSync } = process.getBuiltinModule("node:fs");
  if (fstatSync(1).isFile())
    process.stdout._write = (bytes: Buffer, _encoding, done) => {
      try {
        writeFileSync(1, bytes);
      } catch (error) {
        return done(error as Error);
      }
      done();
    };
  // There is nowhere left to report it.
  process.stderr.on("error", () => {});

  // A checkout runs its sources, whose names do not change.
  if (import.meta.url.endsWith(".js")) {
    // Only Node's own loader reads source maps.
    if (command === "serve" && !process.sourceMapsEnabled)
      cache = new (await import("./startup/code-cache.ts")).CodeCache();
    (await import("./startup/keep-code.ts")).keepCode(cache);
  }

  const { run } = await import("./program.ts");
  const status = await run(process.argv.slice(2));
  // A pipe takes 64 KiB at a time. Wait for the rest, or it would be lost.
  for (const stream of [process.stdout, process.stderr])
    if (stream.writableLength > 0) await new Promise<void>((resolve) => stream.write("", () => resolve()));
  // The error of the last write reaches its listener only in the next turn.
  if (process.stdout.errored !== null) await new Promise((resolve) => setImmediate(resolve));
  // A member that failed may leave timers and sockets open, which would keep the process alive.
  process.exit(status);
}

void main();
