/** Each provider is a machine with a real `rollcall agent`, which reads the provider from a service file. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { compileCache } from "../../../../../test/support/clusters/member-process.ts";
import type { Site } from "../site.ts";
import { consulHttp } from "./consul.ts";
import { addressOf, type Protocol } from "./protocol.ts";

export function agent({ folder, program }: Site): Protocol {
  const children: ChildProcess[] = [];
  // Before the site removes their folders.
  process.prependOnceListener("exit", () => children.forEach((child) => child.kill("SIGKILL")));
  return {
    title: "Agent",
    hasNamespaces: false,
    ttlMs: 6_000,
    consume: consulHttp.consume,
    async provide(target, { service, host, port, signal }) {
      const cwd = mkdtempSync(join(folder, "agent-"));
      writeFileSync(
        join(cwd, "service.json"),
        JSON.stringify({ service: { name: service, address: host, port } }),
      );
      const flags = {
        "config-file": "service.json",
        "data-dir": "data",
        node: `machine-${host.replaceAll(".", "-")}`,
        advertise: host,
        server: addressOf({ host: target.host, port: target.ports.consul }),
        token: target.token,
        "http-port": -1,
        "dns-port": -1,
      };
      const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
      const child = spawn(process.execPath, [program, "agent", ...args], {
        cwd,
        env: { NODE_COMPILE_CACHE: compileCache },
        signal,
        killSignal: "SIGKILL",
      });
      children.push(child);
      const [output, errors] = await Promise.all([
        text(child.stdout),
        text(child.stderr),
        once(child, "close"),
      ]);
      throw new Error(`the agent of ${host} ended by itself:\n${output}${errors}`);
    },
  };
}
