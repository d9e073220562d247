/** Finds text that overlaps other text, is cut off, or leaves its box. With a dialog open, it looks only there. */

import { join } from "node:path";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import { expectShown } from "./browser.ts";

export const screens = [
  { width: 1440, height: 900 },
  { width: 390, height: 844 },
];

/** Waits for the text, and then checks both widths. With CONSOLE_PICTURES=FOLDER it also takes pictures. */
export async function checkLayout(page: Page, name: string, text: string | RegExp): Promise<void> {
  await expectShown(page.getByText(text).filter({ visible: true }).first());
  const folder = process.env["CONSOLE_PICTURES"];
  for (const screen of screens.toReversed()) {
    await page.setViewportSize(screen);
    expect.soft(await layoutFaults(page), `${name} at ${screen.width} pixels`).toEqual([]);
    if (folder === undefined || name.startsWith("manual-")) continue;
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(folder, `${name}-${screen.width}-${colorScheme}.png`) });
    }
  }
}

/** One line for each fault. */
export function layoutFaults(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(script);
}

/** As a text, because the tests are compiled without the types of a browser. */
const script = String.raw`(() => {
  const faults = new Set();
  const quoted = (text) => JSON.stringify(text.trim().slice(0, 40));
  const parentOf = (node) => node.parentElement ?? node.parentNode?.host ?? null;
  const root = document.querySelector("dialog[open]") ?? document.body;
  // The box of a font is a little higher than a tight line.
  const isOutside = (text, box) => ({
    x: text.left < box.left - 1 || text.right > box.right + 1,
    y: text.top < box.top - 3 || text.bottom > box.bottom + 3,
  });

  function* textsIn(node) {
    for (const child of (node.shadowRoot ?? node).childNodes) {
      if (child instanceof Text && child.data.trim() !== "") yield child;
      // The last two are only for screen readers and the keyboard.
      else if (child instanceof Element && !child.matches("select, textarea, .hidden, .skip")) yield* textsIn(child);
    }
  }

  function* linesOf(text) {
    // Spaces that are kept may hang over the end of a line.
    const parts = getComputedStyle(parentOf(text)).whiteSpaceCollapse === "collapse" ? /[^]+/g : /\S+/g;
    const range = new Range();
    for (const { index, 0: part } of text.data.matchAll(parts)) {
      range.setStart(text, index);
      range.setEnd(text, index + part.length);
      yield* [...range.getClientRects()].filter(({ width }) => width > 0);
    }
  }

  const boxes = new Map();
  function boxOf(element) {
    if (!boxes.has(element)) {
      const { display, overflowX, contain } = getComputedStyle(element);
      boxes.set(element, display === "inline" || display === "contents" ? null : {
        rect: element.getBoundingClientRect(),
        scrolls: overflowX === "auto" || overflowX === "scroll",
        cuts: overflowX !== "visible" || /strict|paint/.test(contain),
      });
    }
    return boxes.get(element);
  }

  /** Reports a line that leaves a box. Returns the box in which it scrolls, or null if it is cut off. */
  function checkBoxes(text, line) {
    for (let element = parentOf(text); element !== null; element = parentOf(element)) {
      const box = boxOf(element);
      if (box === null) continue;
      const { x, y } = isOutside(line, box.rect);
      if (box.scrolls) {
        // Only code and tables may scroll sideways.
        if (x && !element.matches("pre, table")) faults.add(quoted(text.data) + " is cut off");
        return element;
      }
      if (x || y) {
        let outer = element;
        while (outer !== null && !(boxOf(outer)?.cuts && Object.values(isOutside(line, boxOf(outer).rect)).includes(true)))
          outer = parentOf(outer);
        faults.add(quoted(text.data) + (outer === null ? " leaves its box" : " is cut off"));
        if (outer !== null) return null;
      }
    }
    return root;
  }

  /** The part of a line that is not scrolled out of an inner box. */
  function inSight({ text, line: { left, right, top, bottom } }) {
    for (let element = parentOf(text); element !== null; element = parentOf(element)) {
      if (!boxOf(element)?.scrolls) continue;
      const { rect } = boxOf(element);
      [left, top] = [Math.max(left, rect.left), Math.max(top, rect.top)];
      [right, bottom] = [Math.min(right, rect.right), Math.min(bottom, rect.bottom)];
    }
    return { left, right, top, bottom };
  }
  const overlap = (one, other) =>
    Math.min(one.right, other.right) - Math.max(one.left, other.left) > 1 &&
    Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top) > 4;

  const seen = [];
  for (const text of textsIn(root)) {
    let shown = parentOf(text);
    while (getComputedStyle(shown).display === "contents") shown = parentOf(shown);
    if (!shown.checkVisibility({ visibilityProperty: true })) continue;
    for (const line of linesOf(text)) {
      const scroller = checkBoxes(text, line);
      if (scroller !== null) seen.push({ text, line, scroller });
    }
  }
  if (seen.length === 0) faults.add("there is no text");

  seen.sort((one, other) => one.line.top - other.line.top);
  for (const [i, { text, line, scroller }] of seen.entries())
    for (let j = i + 1; j < seen.length && seen[j].line.top < line.bottom - 4; j += 1) {
      const other = seen[j];
      if (other.text === text || !overlap(line, other.line)) continue;
      if (other.scroller === scroller || overlap(inSight(seen[i]), inSight(other)))
        faults.add([text, other.text].map(({ data }) => quoted(data)).sort().join(" overlaps "));
    }

  const ruler = new OffscreenCanvas(1, 1).getContext("2d");
  for (const input of root.querySelectorAll("input[placeholder]")) {
    const { fontSize, fontFamily, paddingLeft } = getComputedStyle(input);
    ruler.font = fontSize + " " + fontFamily;
    if (ruler.measureText(input.placeholder).width > input.clientWidth - 2 * parseFloat(paddingLeft))
      faults.add(quoted(input.placeholder) + " is cut off");
  }
  if (document.documentElement.scrollWidth > innerWidth) faults.add("the page scrolls sideways");
  return [...faults];
})()`;
