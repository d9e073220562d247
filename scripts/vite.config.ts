// Builds src/console/ and src/manual/ into dist/console/, from where members serve it (src/protocols/native/web/console.ts).

import { fileURLToPath } from "node:url";
import { defineConfig } from "vite";
import { licencesPlugin } from "./lib/licences.ts";
import { manualPlugin } from "./lib/manual.ts";

export default defineConfig(({ mode }) => ({
  root: fileURLToPath(new URL("../src/console", import.meta.url)),
  plugins: [manualPlugin, licencesPlugin],
  // Relative, so that a proxy can serve the console below a path.
  base: "./",
  // By this, src/base/lib/own-command.ts tells a checkout from an installed package.
  define: mode === "checkout" ? { "import.meta.url": '"source.ts"' } : {},
  build: {
    outDir: fileURLToPath(new URL("../dist/console", import.meta.url)),
    emptyOutDir: true,
    assetsDir: "console",
    // The content security policy allows no data: URLs in style sheets.
    assetsInlineLimit: 0,
    modulePreload: false,
    // In kB. The manual is above the default of 500, and is loaded on demand.
    chunkSizeWarningLimit: 1_500,
    target: "es2025",
    // On a busy machine, the first command of the README would print this warning.
    rolldownOptions: { checks: { bundlerTimings: false } },
  },
}));
