import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { defaultConfig, flagOf, optionNames, options, variableOf } from "../../../src/base/config/options.ts";
import { optionInWords, optionsAsMarkdown } from "../../../src/base/config/render-options.ts";
import { defaultReplicaSettings } from "../../../src/cluster/replica/settings.ts";

test("the flag and the variable are derived from the option's name", () => {
  expect(flagOf("peerListen")).toBe("peer-listen");
  expect(variableOf("electionMs")).toBe("ROLLCALL_ELECTION_MS");
});

test("defaults are the same as those of the replica", () => {
  const config = defaultConfig();
  const { raft, ...replica } = defaultReplicaSettings;
  expect(config.tickMs).toBe(raft.tickMs);
  expect(config.heartbeatMs).toBe(raft.heartbeatTicks * raft.tickMs);
  expect(config.electionMs).toBe(raft.electionTicks * raft.tickMs);
  expect(config.electionGraceMs).toBe(raft.electionGraceMs);
  const { renewalWindowMs, flushIntervalMs, retainEntries, diskStallMs, pendingWritesMax } = replica;
  expect(config).toMatchObject({
    renewalWindowMs,
    flushIntervalMs,
    retainEntries,
    diskStallMs,
    pendingWritesMax,
  });
});

test("every option has help in sentences", () => {
  for (const name of optionNames) expect(`${name}: ${options[name].help}`).toMatch(/: .{20,}\.$/s);
});

test("the page has a valid line for every option", () => {
  const rows = optionsAsMarkdown()
    .split("\n")
    .filter((line) => line.startsWith("| `--"));
  expect(rows).toHaveLength(optionNames.length);
  for (const row of rows) expect(row.replaceAll("\\|", "").split("|")).toHaveLength(6);
});

test("options.md is what the command prints", () => {
  const page = readFileSync(new URL("../../../src/manual/options.md", import.meta.url), "utf8");
  expect(page, "./scripts/rollcall options --markdown > src/manual/options.md").toBe(
    `${optionsAsMarkdown()}\n`,
  );
});

test("an option in words has its help, default, limits and variable", () => {
  expect(optionInWords("tickMs")).toMatch(/Raft's clock.*\(default 50; 5 to 1,000 ms; ROLLCALL_TICK_MS\)$/);
});
