// Builds the `rollcall` command into dist/cli/, with the libraries that it uses. Each `import()` becomes a file of its
// own, so a process loads only the command and the protocols that it runs.

import { fileURLToPath } from "node:url";
import { defineConfig } from "vite";
import manifest from "../package.json" with { type: "json" };

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  publicDir: false,
  ssr: {
    noExternal: true,
    // These have native code, so npm installs them.
    external: Object.keys(manifest.dependencies),
    // jsonc-parser's `main` hides its imports from bundlers.
    resolve: { mainFields: ["module", "main"] },
  },
  build: {
    ssr: true,
    outDir: "dist/cli",
    target: "node22",
    license: { fileName: "LICENSES.txt" },
    // Node reads the maps only with --enable-source-maps. Stack traces then name lines of src/.
    sourcemap: true,
    rolldownOptions: {
      input: { main: "src/cli/main.ts", demo: "src/cli/demo.ts" },
      output: {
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
