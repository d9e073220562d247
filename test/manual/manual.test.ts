import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { renderManual, renderPage } from "../../scripts/lib/manual.ts";
import { codes, helpAddress, type Code } from "../../src/api/diagnosis/verdict.ts";
import { kindOfAction } from "../../src/base/lib/audit.ts";
import { manualAddress } from "../../src/base/lib/manual.ts";

const read = (file: string): string => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
const { chapters, pages } = renderManual();
const addresses = pages.flatMap(({ name, headings }) =>
  headings.map(({ anchor }) => manualAddress(name, anchor)),
);

test("the index lists every page once", () => {
  const listed = chapters.flatMap((chapter) => chapter.pages.map(({ name }) => name));
  expect(["", ...listed].toSorted()).toEqual(pages.map(({ name }) => name).toSorted());
});

test("every problem has a section, which begins with its severity", () => {
  const sections = read("src/manual/troubleshooting.md").matchAll(/^### ([a-z_]+)\n\n(\w+)\./gm);
  const severities = [...sections].map(([, code, severity = ""]) => [code, severity.toLowerCase()]);
  expect(Object.fromEntries(severities)).toEqual(codes);
  expect(addresses).toEqual(expect.arrayContaining((Object.keys(codes) as Code[]).map(helpAddress)));
});

test("the page on the audit trail lists every action under its kind", () => {
  const [, table = ""] = /\| Kind \| Actions.*\n.*\n((?:\|.*\n)+)/.exec(read("src/manual/audit.md"))!;
  let kind = "";
  const listed = table
    .trim()
    .split("\n")
    .flatMap((row) => {
      const [, kinds = "", actions = ""] = row.split("|");
      kind = /`(\w+)`/.exec(kinds)?.[1] ?? kind;
      return Array.from(actions.matchAll(/`([\w.]+)`/g), ([, action]) => [action, kind]);
    });
  expect(Object.fromEntries(listed)).toEqual(kindOfAction);
});

test("every alert links to a section", () => {
  const [, ...alerts] = read("scripts/monitoring/alerts.yml").split("- alert: ");
  const lost = alerts.filter(
    (alert) => !addresses.includes(/runbook_url: .*\/(#.*)"/.exec(alert)?.[1] ?? ""),
  );
  expect(alerts).not.toEqual([]);
  expect(lost).toEqual([]);
});

test("links lead to the console's pages, and a file that members do not serve is only named", () => {
  const { html } = renderPage("a", "[1](dns.md#c) [2](#d) [3](README.md) [4](../../scripts/test)");
  expect(html).toBe(
    '<p><a href="#/manual/dns/c">1</a> <a href="#/manual/a/d">2</a> <a href="#/manual">3</a> 4 (<code>scripts/test</code>)</p>\n',
  );
});

test("a placeholder in angle brackets stays text", () => {
  expect(renderPage("a", "give <name>").html).toBe("<p>give &#60;name&#62;</p>\n");
});

test("headings get the anchors that GitHub gives them", () => {
  const { headings } = renderPage("a", "# Nacos' `gRPC` API\n## PUT /v1/{id}\n## no_leader\n## no_leader");
  expect(headings.map(({ anchor }) => anchor)).toEqual([
    "nacos-grpc-api",
    "put-v1id",
    "no_leader",
    "no_leader-1",
  ]);
});
