// Other tests run the commands of the English pages. The pages in Chinese must show the same ones.

import { readFileSync } from "node:fs";
import { marked } from "marked";
import { expect, test } from "vitest";
import { renderManual } from "../../scripts/lib/manual.ts";
import { languageOf } from "../../src/base/lib/manual.ts";

const originals: Readonly<Record<string, string>> = {
  "from-nacos-zh": "src/manual/from-nacos.md",
  "nacos-zh": "src/manual/nacos.md",
  "readme-zh": "README.md",
};

const translations = renderManual().pages.filter(({ name }) => languageOf(name) !== "en");

/** The fenced blocks in their order. The inline code is sorted, because Chinese has another order of words. */
function codeOf(file: string): { readonly blocks: readonly string[]; readonly inline: readonly string[] } {
  const blocks: string[] = [];
  const inline: string[] = [];
  const tokens = marked.lexer(readFileSync(new URL(`../../${file}`, import.meta.url), "utf8"));
  void marked.walkTokens(tokens, ({ type, raw }) => {
    if (type === "code") blocks.push(raw.trim());
    // A benchmark stands beside its figures, to which a translation only links.
    if (type === "codespan" && !raw.startsWith("`./scripts/bench ")) inline.push(raw.replaceAll("\n", " "));
  });
  return { blocks, inline: inline.toSorted() };
}

test("every page in Chinese has an English original", () => {
  expect(translations.map(({ name }) => name).toSorted()).toEqual(Object.keys(originals));
});

test.each(Object.entries(originals))("%s has the commands and the code of %s", (name, original) => {
  const english = codeOf(original);
  expect(english.inline).not.toEqual([]);
  expect(codeOf(`src/manual/${name}.md`)).toEqual(english);
});

test("bold text is rendered, which fails if it ends with Chinese punctuation and no space follows", () => {
  expect(translations.filter(({ html }) => html.includes("**")).map(({ name }) => name)).toEqual([]);
});
