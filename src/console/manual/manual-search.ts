/** Full-text search in the manual. It is small enough to scan for every keystroke. */

import { languageOf, manualAddress, type ManualPage } from "../../base/lib/manual.ts";

interface Section {
  readonly address: string;
  readonly language: string;
  readonly title: string;
  readonly text: string;
}

const resultsMax = 30;
const excerptChars = { before: 60, after: 140 };

export function sectionsOf({ name, headings, html }: ManualPage): readonly Section[] {
  const [, ...bodies] = html.split(/<h\d .*?<\/h\d>/);
  const parser = new DOMParser();
  return headings.map(({ title, anchor }, index) => ({
    address: manualAddress(name, anchor),
    language: languageOf(name),
    title: index === 0 ? title : `${headings[0]?.title}: ${title}`,
    text: parser.parseFromString(bodies[index] ?? "", "text/html").body.textContent.replaceAll(/\s+/g, " "),
  }));
}

/**
 * The sections that have all the words. Sections with words in their title come first. Translations come last, because
 * they repeat the names and commands of the English pages.
 */
export function findSections(
  sections: readonly Section[],
  search: string,
): readonly (Section & { readonly excerpt: string })[] {
  const words = search.toLowerCase().trim().split(/\s+/);
  const countIn = (text: string): number => words.filter((word) => text.toLowerCase().includes(word)).length;
  return sections
    .filter(({ title, text }) => countIn(`${title} ${text}`) === words.length)
    .toSorted(
      (left, right) =>
        Number(right.language === "en") - Number(left.language === "en") ||
        countIn(right.title) - countIn(left.title),
    )
    .slice(0, resultsMax)
    .map((section) => ({ ...section, excerpt: excerptOf(section.text, words[0] ?? "") }));
}

function excerptOf(text: string, word: string): string {
  const at = Math.max(0, text.toLowerCase().indexOf(word));
  const [start, end] = [Math.max(0, at - excerptChars.before), at + excerptChars.after];
  return `${start > 0 ? "…" : ""}${text.slice(start, end).trim()}${end < text.length ? "…" : ""}`;
}
