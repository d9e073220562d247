/** The machine's own Chromium or Chrome, for the tests and the benchmark of the console. */

import { chromium, type Browser } from "playwright-core";
import { findProgram } from "../support/needs.ts";

/** The headless shell comes first, because it needs half the processor time for a test with many tabs. */
export const program = findProgram(
  "chromium-headless-shell",
  "chromium",
  "chromium-browser",
  "google-chrome",
  "google-chrome-stable",
);

export function launch(executablePath: string): Promise<Browser> {
  return chromium.launch({
    executablePath,
    args: [
      // Unlike those of localhost, pages of such a host are not secure over http.
      "--host-resolver-rules=MAP *.test 127.0.0.1",
      // The sandbox of Chromium does not work for root.
      ...(process.getuid?.() === 0 ? ["--no-sandbox"] : []),
    ],
  });
}
