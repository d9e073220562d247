/**
 * Lets a running process survive an upgrade in place. The built program loads each `import()` from a file in
 * dist/cli/parts/ when it is first used, and an upgrade deletes those files. So the build also packs them into one file.
 * The process keeps that file open, and can still read it after it is deleted.
 */

import { existsSync, openSync, readFileSync } from "node:fs";
import { createRequire, Module } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { packageRoot } from "../../base/config/package.ts";
import type { CodeCache } from "./code-cache.ts";

/** Node's types leave out `_compile`. Tools that load code from memory, such as Babel's, all rely on it. */
type CompilingModule = Module & { readonly _compile: (code: string, file: string) => void };

/** `cache`: compiles the parts in place of Node. */
export function keepCode(cache: CodeCache | null): void {
  const folder = fileURLToPath(new URL("dist/cli/", packageRoot));
  const packed = openSync(join(folder, "parts.json.gz"), "r");
  let parts: Readonly<Record<string, string>> | undefined;
  const loaded = createRequire(folder).cache;
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its `this` below
  const fromDisk = Module.prototype.require;

  Module.prototype.require = function (this: Module, id: string): unknown {
    if (!id.startsWith("./") || this.path !== `${folder}parts`) return fromDisk.call(this, id);
    const file = join(this.path, id);
    if (file in loaded) return loaded[file]?.exports;
    // A name contains the hash of the content. So a file that the upgrade has left is still the right one.
    const isOnDisk = existsSync(file);
    if (isOnDisk && cache !== null) {
      const run = cache.compile(file, readFileSync(file));
      const part = newPart(file, this);
      run.call(
        part.exports,
        part.exports,
        (other: string): unknown => part.require(other),
        part,
        file,
        part.path,
      );
      return part.exports;
    }
    const code = isOnDisk ? undefined : (parts ??= unpack(packed))[id];
    if (code === undefined) return fromDisk.call(this, id);
    const part = newPart(file, this);
    part._compile(code, file);
    return part.exports;
  };

  function newPart(file: string, parent: Module): CompilingModule {
    const part = new Module(file, parent) as CompilingModule;
    return (loaded[file] = Object.assign(part, { filename: file, paths: parent.paths }));
  }
}

/** The code of each part, by the name with which the others require it. */
function unpack(descriptor: number): Readonly<Record<string, string>> {
  // Not imported above, because most commands never need zlib.
  const { gunzipSync } = process.getBuiltinModule("node:zlib");
  return JSON.parse(gunzipSync(readFileSync(descriptor)).toString()) as Record<string, string>;
}
