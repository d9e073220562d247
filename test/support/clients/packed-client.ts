/** The client as users get it: built by `npm pack`, and unpacked into the folder of an application. */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Returns the folder, which the caller removes. `others`: packages of this repository that the application also has. */
export function appWithPackedClient(others: readonly string[]): string {
  const app = mkdtempSync(join(tmpdir(), "rollcall-package-"));
  const pack = ["pack", "--silent", "--pack-destination", app];
  execFileSync("npm", pack, { cwd: join(root, "src/client"), stdio: "pipe" });
  const installed = join(app, "node_modules/@rollcall/client");
  mkdirSync(installed, { recursive: true });
  const [tarball = ""] = readdirSync(app).filter((file) => file.endsWith(".tgz"));
  execFileSync("tar", ["-xzf", join(app, tarball), "--strip-components=1", "-C", installed]);
  for (const name of others) {
    const link = join(app, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, "node_modules", name), link);
  }
  return app;
}
