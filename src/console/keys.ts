/** Keys that work on every page. Keys that move through a list act on the links of its rows. */

import { writeRoute } from "./route.ts";

export const keysInWords = [
  ["/", "search"],
  ["Esc", "clear the search"],
  ["j  k", "next and previous row"],
  ["Enter", "open the row"],
  ["g s", "services"],
  ["g h", "history"],
  ["g c", "cluster"],
  ["g m", "manual"],
  ["?", "these shortcuts"],
] as const;

/** `showHelp` is called for the question mark. */
export function listenToKeys(showHelp: () => void): void {
  let before = "";
  addEventListener("keydown", (event) => {
    const { key, target } = event;
    const isTyping = target instanceof HTMLElement && target.matches("input, textarea, select, dialog *");
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping) return;
    const action = actionOf(before + key, showHelp) ?? actionOf(key, showHelp);
    before = key === "g" ? "g" : "";
    if (action === null) return;
    event.preventDefault();
    action();
  });
}

function actionOf(keys: string, showHelp: () => void): (() => void) | null {
  switch (keys) {
    case "/":
      return () => document.querySelector<HTMLElement>("input[type=search]")?.focus();
    case "j":
      return () => moveFocus(1);
    case "k":
      return () => moveFocus(-1);
    case "gs":
      return () => (location.hash = writeRoute({}));
    case "gh":
      return () => (location.hash = writeRoute({ page: "history" }));
    case "gc":
      return () => (location.hash = writeRoute({ page: "cluster" }));
    case "gm":
      return () => (location.hash = writeRoute({ page: "manual" }));
    case "?":
      return showHelp;
    default:
      return null;
  }
}

function moveFocus(by: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLElement>(".rows > li")];
  const at = rows.findIndex((row) => row.contains(document.activeElement));
  const next = rows[at === -1 ? 0 : at + by];
  next?.querySelector<HTMLElement>("a, button")?.focus();
  next?.scrollIntoView({ block: "nearest" });
}
