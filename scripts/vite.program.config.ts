// Builds the `rollcall` command into dist/cli/, with the libraries that it uses. Each `import()` becomes a file of its
// own, so a process loads only the command and the protocols that it runs.

import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";
import { licencesPlugin } from "./lib/licences.ts";

/** The rest of the package consists of ES modules. */
const markAsCommonJs: Plugin = {
  name: "mark-as-commonjs",
  generateBundle() {
    this.emitFile({ type: "asset", fileName: "package.json", source: '{ "type": "commonjs" }\n' });
  },
};

/** src/cli/startup/keep-code.ts reads this file after an upgrade has deleted the parts. */
const packParts: Plugin = {
  name: "pack-parts",
  generateBundle(_options, bundle) {
    const parts = Object.values(bundle).flatMap((output) =>
      output.type === "chunk" && !output.isEntry ? [[`./${basename(output.fileName)}`, output.code]] : [],
    );
    const source = gzipSync(JSON.stringify(Object.fromEntries(parts)));
    this.emitFile({ type: "asset", fileName: "parts.json.gz", source });
  },
};

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  publicDir: false,
  plugins: [markAsCommonJs, packParts, licencesPlugin],
  ssr: {
    noExternal: true,
    // LevelDB has native code, so it is loaded from node_modules. prune-libraries.ts deletes all other code there.
    external: ["level"],
    // jsonc-parser's `main` hides its imports from bundlers.
    resolve: { mainFields: ["module", "main"] },
  },
  build: {
    ssr: true,
    outDir: "dist/cli",
    target: "node26",
    // Node reads the maps only with --enable-source-maps. Stack traces then name lines of src/.
    sourcemap: true,
    rolldownOptions: {
      input: { main: "src/cli/main.ts", demo: "src/cli/demo.ts" },
      output: {
        // An `import` of one of Node's modules also loads what Node would load on first use, such as the WebSocket
        // client. With `require`, a start takes 15 % less processor time and 5 MiB less memory.
        format: "commonjs",
        // The sources are modules, which are always strict.
        strict: true,
        // src/cli/startup/code-cache.ts compiles the parts as scripts, which have no `import()`.
        dynamicImportInCjs: false,
        entryFileNames: "[name].js",
        // src/base/config/package.ts relies on this depth.
        chunkFileNames: "parts/[name]-[hash].js",
        sourcemapExcludeSources: true,
        // V8 keeps the text of every file in memory, with two bytes for each character unless all are Latin-1.
        charset: "ascii",
        comments: false,
      },
    },
  },
});
