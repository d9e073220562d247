// The parts of ./scripts/torture kubernetes that need no cluster.

import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { bundleClients } from "../../../scripts/lib/torture/kubernetes/clients.ts";
import { brokenLimits, type Report } from "../../../scripts/lib/torture/kubernetes/report.ts";

const quiet: Report = {
  http: { count: 1, failures: [] },
  dns: { count: 1, failures: [] },
  pause: { ms: 1_000, from: "", client: "" },
  lostWrites: { ofThisStep: 0, earlier: 0 },
  providers: 1,
  lostProviders: 0,
  givenUp: 0,
  disappearances: [],
  unsettled: [],
};
const failure = { at: "", tookMs: 1, client: "reader", reason: "ECONNRESET" };
const costs = ["nothing", "requests", "recent state"] as const;

test.each<[string, readonly string[], Partial<Report>]>([
  ["a pause of one second", costs, {}],
  ["a longer pause", ["requests", "recent state"], { pause: { ms: 1_001, from: "", client: "" } }],
  ["a failed request", ["requests", "recent state"], { http: { count: 1, failures: [failure] } }],
  ["a lease that was given up", ["requests", "recent state"], { givenUp: 1 }],
  ["a lost provider", ["recent state"], { lostProviders: 1 }],
  ["a lost recent write", ["recent state"], { lostWrites: { ofThisStep: 1, earlier: 0 } }],
  ["a lost older write", [], { lostWrites: { ofThisStep: 0, earlier: 1 } }],
  ["a client that does not recover", [], { unsettled: ["reader still fails"] }],
])("%s passes only steps that may cost %j", (_, allowed, seen) => {
  expect(costs.filter((cost) => brokenLimits({ ...quiet, ...seen }, cost).length === 0)).toEqual(allowed);
});

test.each([[[]], [["--context="]]])("the current context is never the default: %j", (flags) => {
  const main = join(import.meta.dirname, "../../../scripts/lib/torture/main.ts");
  const args = [main, "kubernetes", "--image=rollcall:1", "--steps=evict", ...flags];
  // Without kubectl in PATH, even a broken check reaches no cluster.
  const { status, stderr } = spawnSync(process.execPath, args, {
    env: { PATH: import.meta.dirname },
    encoding: "utf8",
  });
  expect(stderr).toContain("Name the cluster with --context");
  expect(status).toBe(2);
});

test("the clients' program fits into a Secret, and imports only Node's modules", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-torture-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const program = readFileSync(await bundleClients(folder), "utf8");
  expect(program.length).toBeLessThan(1_000_000);
  expect(program.match(/^import (?!.*"node:).*/gm)).toBeNull();
});
