// Deletes the code that is never loaded from FOLDER/node_modules, for the archive and the image. The bundles in dist/
// contain every library but `level`. The others keep their package.json, so that scanners see them, and their licences.
// LevelDB keeps only its binaries for PLATFORM, such as linux-x64. The default is that of this machine.

import { execFileSync } from "node:child_process";
import { globSync, readdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { noticeFile } from "./lib/licences.ts";

const [folder, platform = `${process.platform}-${process.arch}`] = process.argv.slice(2);
if (folder === undefined) throw new Error("Usage: node scripts/prune-libraries.ts FOLDER [PLATFORM]");

/** The folders of the installed packages that match a selector of `npm query`. */
function installed(selector: string): readonly string[] {
  const args = ["query", selector, `--prefix=${folder}`, "--global=false"];
  const found = execFileSync("npm", args, { encoding: "utf8", maxBuffer: Infinity });
  return (JSON.parse(found) as readonly { readonly location: string }[])
    .map(({ location }) => location)
    .filter((location) => location.startsWith("node_modules/"));
}

const loaded = installed("#level, #level *");
if (loaded.length === 0) throw new Error(`level is not installed in ${folder}. Run \`npm ci\` there first.`);

for (const library of installed("*").filter((location) => !loaded.includes(location))) {
  for (const name of readdirSync(join(folder, library))) {
    const isKept = name === "package.json" || name === "node_modules" || noticeFile.test(name);
    if (!isKept) rmSync(join(folder, library, name), { recursive: true });
  }
}

for (const binaries of globSync("node_modules/classic-level/prebuilds/*", { cwd: folder })) {
  // One binary can serve several processors: darwin-x64+arm64.
  const [system, ...processors] = basename(binaries).split(/[-+]/);
  const isKept = processors.some((processor) => `${system}-${processor}` === platform);
  if (!isKept) rmSync(join(folder, binaries), { recursive: true });
}
