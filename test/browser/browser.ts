/**
 * A real browser for the tests of the console. It is the machine's own Chromium or Chrome; without one these tests
 * do not run, and `./scripts/test` says so.
 */

import axe from "axe-core";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, type TestContext } from "vitest";
import { needs } from "../support/needs.ts";
import { launch, program } from "./chromium.ts";

let browser: Browser | null = null;

/** To be called once in a test file. */
export function useBrowser(): void {
  beforeAll(async () => {
    if (program !== undefined) browser = await launch(program);
  });
  afterAll(() => browser?.close());
}

/**
 * A page for one test, which ends here if there is no browser. The test fails if the page reports an error;
 * `mayFail`: except for requests that fail.
 */
export async function openPage(test: TestContext, options: { readonly mayFail?: true } = {}): Promise<Page> {
  needs(test, ...(program === undefined ? ["chromium"] : []));
  if (browser === null) throw new Error("this file does not call useBrowser");
  // The browser does not know the CA of a test.
  const view = await browser.newContext({ viewport: { width: 1200, height: 800 }, ignoreHTTPSErrors: true });
  const page = await view.newPage();
  // The machine may be busy.
  page.setDefaultTimeout(60_000);
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => {
    const isRequest = /Failed to load|net::/.test(message.text());
    if (message.type() === "error" && !(isRequest && options.mayFail)) errors.push(message.text());
  });
  onTestFinished(async () => {
    await view.close();
    expect(errors).toEqual([]);
  });
  return page;
}

/** Waits until it is on the page. */
export function expectShown(what: Locator): Promise<void> {
  return what.waitFor();
}

/** Checks what is on the screen against WCAG 2.2 AA, in light and in dark. */
export async function expectAccessible(page: Page): Promise<void> {
  const rules = { light: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"], dark: ["color-contrast"] };
  // As an evaluated text, because the page's content security policy allows no inline script.
  if (!(await page.evaluate(`"axe" in window`))) await page.evaluate(`${axe.source}; null`);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    const violations = await page.evaluate(
      `axe.run({ runOnly: ${JSON.stringify(rules[colorScheme])}, resultTypes: ["violations"] }).then(({ violations }) => violations.map(({ id, nodes }) => id + ": " + nodes.map(({ html }) => html).join(" ")))`,
    );
    expect(violations, colorScheme).toEqual([]);
  }
}
