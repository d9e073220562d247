/** Builds the programs in this folder, with the library versions and the commands of the compatibility tests. */

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { homedir } from "node:os";
import { dirname, join, relative } from "node:path";
import { languageOf, sources } from "../../../../../../test/compatibility/clients.ts";
import { findProgram } from "../../../../../../test/support/needs.ts";

const builds = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "rollcall", "real-clients");

/** `pinnedBy`: the folder in test/compatibility that pins the libraries. Resolves with the command that starts the program. */
export async function build(name: string, pinnedBy: string): Promise<string> {
  const language = languageOf(pinnedBy);
  const missing = language.needs.find((tool) => findProgram(tool) === undefined);
  if (missing !== undefined)
    throw new Error(`The real client ${name} needs ${missing}, which is not on the PATH. Install it.`);
  const pins = filesIn(join(sources, pinnedBy)).filter(([path]) => [language.file, "go.sum"].includes(path));
  const files = [...pins, ...filesIn(join(import.meta.dirname, name))];
  const folder = join(
    builds,
    `${name}-${hash("sha256", JSON.stringify([language.build, files])).slice(0, 16)}`,
  );
  if (!fs.existsSync(folder)) {
    console.error(`Building the real client ${name} in ${folder}. The first build can take minutes.`);
    await buildInto(folder, files, language.build);
  }
  return language.start(folder);
}

type File = readonly [path: string, text: string];

function filesIn(folder: string): readonly File[] {
  return fs
    .readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted()
    .map((path) => [relative(folder, path), fs.readFileSync(path, "utf8")]);
}

/** The folder appears only when it is complete, because another process may be building the same program. */
async function buildInto(folder: string, files: readonly File[], command: string): Promise<void> {
  fs.mkdirSync(builds, { recursive: true });
  const draft = fs.mkdtempSync(`${folder}-draft-`);
  try {
    for (const [path, text] of files) {
      fs.mkdirSync(dirname(join(draft, path)), { recursive: true });
      fs.writeFileSync(join(draft, path), text);
    }
    const child = spawn("bash", ["-c", command], {
      cwd: draft,
      stdio: ["ignore", process.stderr, "inherit"],
    });
    await once(child, "exit");
    if (child.exitCode !== 0) throw new Error(`\`${command}\` failed for ${folder}. Its output is above.`);
    fs.renameSync(draft, folder);
  } catch (error) {
    if (!fs.existsSync(folder)) throw error;
  } finally {
    fs.rmSync(draft, { recursive: true, force: true });
  }
}
