// Alerts, tickets and bookmarks keep the addresses of the manual for years.

import { execFileSync } from "node:child_process";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { renderManual, renderPage } from "../../scripts/lib/manual.ts";
import { manualAddress } from "../../src/base/lib/manual.ts";
import { presentAddress } from "../../src/console/manual/moved-sections.ts";
import { needsCommits } from "../support/needs.ts";
import { releases, releasesSince } from "./releases.ts";

function git(...args: readonly string[]): string {
  // In a container the checkout may belong to another user.
  return execFileSync("git", ["-c", "safe.directory=*", ...args], {
    cwd: import.meta.dirname,
    encoding: "utf8",
  });
}

const addressesOf = ({ name, headings }: ReturnType<typeof renderPage>) =>
  ["", ...headings.map(({ anchor }) => anchor)].map((anchor) => [name, anchor] as const);

test.for(releasesSince("third"))(
  "every page and section of the manual of %s leads to one of today (long)",
  (release, context) => {
    const commit = releases[release];
    needsCommits(context, commit);
    const files = git("ls-tree", "--name-only", "--full-tree", commit, "src/manual/").trim().split("\n");
    const released = files
      .map((file) =>
        renderPage(basename(file, ".md").replace("README", ""), git("show", `${commit}:${file}`)),
      )
      .flatMap(addressesOf);
    const present = new Set(
      renderManual()
        .pages.flatMap(addressesOf)
        .map((one) => manualAddress(...one)),
    );
    expect(released.length).toBeGreaterThan(300);
    expect(released.filter((one) => !present.has(manualAddress(...presentAddress(...one))))).toEqual([]);
  },
);
