// Every command of `rollcall` that asks a member and ends by itself. Those of links are in link-cases.ts.

import { rmSync, statSync, writeFileSync } from "node:fs";
import { examples, exceptions, furnishing } from "../../../../test/cli/rules-examples.ts";
import type { Case, Ports } from "./case.ts";
import { zip } from "./http-cases.ts";
import { linkCommands } from "./link-cases.ts";
import { runHere } from "./run-here.ts";
import { service } from "./shapes.ts";

/** The examples name small things. These name the large ones. */
const large = {
  read: [
    "instances",
    "services --unhealthy",
    "history",
    "keys list etcd all/",
    "keys list zookeeper /all",
    "keys export consul all/ new",
  ],
  removal: ["keys delete zookeeper /all --prefix --yes"],
};

/** Examples that change nothing. */
const reads =
  /^(?:services|instances|consumers|namespaces|clients|status|doctor|explain|history|usage|audit|wait|check|backup|\w+ (?:list|get|export|show|history|listeners))\b/;

/** These exit with 1 after their work: `doctor` finds the override, and `drain` does not wait for the other cases. */
const mayFail = /^(?:doctor|drain)/;

export function commandCases({ http }: Ports, folder: string): Case[] {
  const rollcall = (line: string) => runHere(line, `http://127.0.0.1:${http}`, folder);
  const leftOut = [...Object.keys({ ...exceptions.ends, ...exceptions.needsMember }), ...linkCommands];
  const lines = Object.entries(examples)
    .flatMap(([command, all]) => all.map((one) => `${command} ${one.replaceAll("@", "")}`))
    .filter((line) => !leftOut.some((start) => line.startsWith(start)));
  const kindOf = (line: string): Case["kind"] =>
    reads.test(line) ? "read" : line.includes("--all") ? "removal" : "write";
  const caseOf = (line: string, kind: Case["kind"]): Case => ({
    name: `rollcall ${line}`.trim(),
    kind,
    // A command is made of requests, and each of those is measured many at once.
    isAlone: true,
    prepare: async () => {
      rmSync(`${folder}/new`, { force: true });
      writeFileSync(`${folder}/instances.json`, JSON.stringify([{ service, id: "a4", host: "h1", port: 1 }]));
      writeFileSync(`${folder}/all.zip`, zip);
      for (const step of preparation) if (subjectOf(step) === subjectOf(line)) await rollcall(step);
    },
    run: async () => {
      const { status, output } = await rollcall(line);
      if (status === 0 || (status === 1 && mayFail.test(line)))
        return output.length + (statSync(`${folder}/new`, { throwIfNoEntry: false })?.size ?? 0);
      throw new Error(`status ${status}: ${output}`);
    },
  });
  return [
    ...lines.map((line) => caseOf(line, kindOf(line))),
    ...Object.entries(large).flatMap(([kind, all]) => all.map((line) => caseOf(line, kind as Case["kind"]))),
  ];
}

/** Some of these fail when they are repeated, which does no harm. */
const preparation = [
  ...furnishing,
  "tokens remove ci",
  "tokens remove shop",
  "tokens add shop --read services",
  "keys export etcd /a keys.json",
];

function subjectOf(line: string): string {
  return /^(?:keys|configurations|tokens|quotas)/.exec(line)?.[0] ?? "instances";
}
