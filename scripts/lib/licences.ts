/**
 * Writes LICENSES.txt beside a bundle. Vite's own `build.license` copies only a library's licence file. Some libraries have
 * their notices in comments, which the bundle does not keep.
 */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "vite";

const libraryFolder = /^\/.*\/node_modules\/(?:@[^/]+\/)?[^/]+/;
export const noticeFile = /^(?:licen[cs]e|copying|notice)/i;
/** A block comment, or a run of line comments, at the start of a line. */
const comment = /^\/\*[^]*?\*\/|(?:^\/\/.*\n)+/gm;

export const licencesPlugin: Plugin = {
  name: "licences",
  generateBundle(_options, bundle) {
    const files = Object.values(bundle).flatMap((output) =>
      output.type === "chunk" ? output.moduleIds : [],
    );
    const libraries = Map.groupBy(files.toSorted(), (file) => libraryFolder.exec(file)?.[0]);
    const sections = [...libraries].flatMap(([folder, bundled]) =>
      folder === undefined ? [] : [sectionOf(folder, bundled)],
    );
    const source = `# The libraries in this bundle\n\n${sections.join("\n\n")}\n`;
    this.emitFile({ type: "asset", fileName: "LICENSES.txt", source });
  },
};

function sectionOf(folder: string, bundled: readonly string[]): string {
  const read = (file: string): string => readFileSync(file, "utf8");
  const { name, version, license } = JSON.parse(read(join(folder, "package.json"))) as Readonly<
    Record<"name" | "version" | "license", string>
  >;
  const inFiles = readdirSync(folder)
    .filter((file) => noticeFile.test(file))
    .map((file) => read(join(folder, file)));
  const inComments = bundled
    .flatMap((file) => read(file).match(comment) ?? [])
    .filter((text) => /copyright|@license/i.test(text));
  const notices = new Set([...inFiles, ...inComments].map((text) => text.trim()));
  if (notices.size === 0) throw new Error(`${name} has no licence file, and no notice in its bundled files`);
  return [`## ${name} - ${version} (${license})`, ...notices].join("\n\n");
}
