/** The files of the package that the program reads while it runs. */

import { readFileSync } from "node:fs";

/** The root of the checkout or of the installed package. The build puts this code as deep, into dist/cli/parts/. */
export const packageRoot = new URL("../../../", import.meta.url);

export function ownVersion(): string {
  const text = readFileSync(new URL("package.json", packageRoot), "utf8");
  return (JSON.parse(text) as { readonly version: string }).version;
}
