/** Renders src/manual/ for the console. Vite runs this at build time, so members need no Markdown library. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Marked, Parser, TextRenderer, type Token } from "marked";
import type { Plugin } from "vite";
import { languageOf, manualAddress, type Manual, type ManualPage } from "../../src/base/lib/manual.ts";

const folder = fileURLToPath(new URL("../../src/manual/", import.meta.url));

/** Provides the module `virtual:manual`. */
export const manualPlugin: Plugin = {
  name: "manual",
  resolveId: (id) => (id === "virtual:manual" ? `\0${id}` : null),
  load: (id) => (id === "\0virtual:manual" ? moduleOf(renderManual()) : null),
};

/** The module imports each picture, so that Vite copies the file and gives its address. */
function moduleOf(manual: Manual): string {
  const files: string[] = [];
  const code = JSON.stringify(manual).replaceAll(
    /(?<=<img src=\\")[^\\]+/g,
    (href) => `" + picture${files.push(join(folder, href)) - 1} + "`,
  );
  const imports = files.map((file, i) => `import picture${i} from ${JSON.stringify(file)};\n`);
  return `${imports.join("")}export const manual = ${code};`;
}

export function renderManual(): Manual {
  const files = readdirSync(folder).filter((file) => file.endsWith(".md"));
  const pages = files.map((file) => renderPage(nameOf(file), readFileSync(folder + file, "utf8")));
  // The headings and links of the index are the table of contents.
  const [, ...parts] = readFileSync(`${folder}README.md`, "utf8").split(/^## /m);
  const chapters = parts.map((part) => ({
    title: part.slice(0, part.indexOf("\n")),
    pages: [...part.matchAll(/^\| \[([^\]]+)\]\(([\w-]+\.md)\)/gm)].map(([, title = "", file = ""]) => ({
      name: nameOf(file),
      title,
    })),
  }));
  return { chapters, pages };
}

function nameOf(file: string): string {
  return file === "README.md" ? "" : file.replace(/\.md$/, "");
}

export function renderPage(name: string, markdown: string): ManualPage {
  const headings: ManualPage["headings"][number][] = [];
  const marked = new Marked({
    renderer: {
      heading({ tokens, depth }) {
        const title = plainText(tokens);
        const anchor = anchorOf(title, headings);
        headings.push({ depth, title, anchor });
        const link = `<a href="${manualAddress(name, anchor)}">${this.parser.parseInline(tokens)}</a>`;
        return `<h${depth} id="manual-${anchor}">${link}</h${depth}>\n`;
      },
      link({ href, tokens }) {
        const text = this.parser.parseInline(tokens);
        if (/^https?:/.test(href)) return `<a href="${escape(href)}" rel="noreferrer">${text}</a>`;
        const [isPage, file, anchor] = /^([\w-]+\.md)?(?:#(.+))?$/.exec(href) ?? [];
        // A member does not serve the other files of the repository.
        if (isPage === undefined) return `${text} (<code>${escape(pathInRepository(href))}</code>)`;
        const target = file === undefined ? name : nameOf(file);
        // An English page names a translation in the language of that translation.
        const lang = languageOf(target) === "en" ? "" : ` lang="${languageOf(target)}"`;
        return `<a href="${manualAddress(target, anchor)}"${lang}>${text}</a>`;
      },
      image: ({ href, text }) => `<img src="${escape(href)}" alt="${escape(text)}">`,
      html: ({ text }) => escape(text),
      // Focusable, so that the keyboard can scroll it.
      code: ({ text }) => `<pre tabindex="0"><code>${escape(text)}</code></pre>\n`,
    },
  });
  const html = marked.parse(markdown, { async: false }).replaceAll("<table>", '<table tabindex="0">');
  return { name, headings, html };
}

function plainText(tokens: Token[]): string {
  return new Parser().parseInline(tokens, new TextRenderer());
}

/** GitHub's rule, so that the same links work in the repository. */
function anchorOf(title: string, earlier: ManualPage["headings"]): string {
  const anchor = title
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
    .replaceAll(" ", "-");
  const repeats = earlier.filter((heading) => heading.title === title).length;
  return repeats === 0 ? anchor : `${anchor}-${repeats}`;
}

function pathInRepository(href: string): string {
  return new URL(href, "file:///src/manual/").pathname.slice(1);
}

function escape(text: string): string {
  return text.replaceAll(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
}
