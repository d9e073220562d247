/** Values that do not survive encoding, or only just. Whatever becomes of such a write, all members must agree on it. */

import { hash } from "node:crypto";
import type { Command } from "../../../src/state/machine/commands.ts";

const oddTexts = ["disk \ud83d", "\udc00", "a\0b", "__proto__", "80808080808080808080"];
const oddNumbers = [-0, 0.5, Number.MAX_SAFE_INTEGER, 2 ** 53 + 2, 8.08e19, Infinity, Number.NaN];

/** The checkers know what a command is about by these. */
const keptFields = new Set(["kind", "namespace", "service", "id", "voters"]);

/** One command in eight gets an odd value in one field. The name of the write decides which. */
export function sometimesOdd(command: Command, name: string): Command {
  const [chance = 0, place = 0, choice = 0] = hash("sha256", `odd ${name}`, "buffer");
  if (chance % 8 !== 0) return command;
  let count = 0;
  mapValues(command, (value) => ((count += 1), value));
  let left = place % count;
  return mapValues(command, (value) => {
    const choices = typeof value === "string" ? oddTexts : oddNumbers;
    return (left -= 1) === -1 ? choices[choice % choices.length] : value;
  }) as Command;
}

function mapValues(value: unknown, change: (value: string | number) => unknown): unknown {
  if (typeof value === "string" || typeof value === "number") return change(value);
  if (Array.isArray(value)) return value.map((item) => mapValues(item, change));
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value);
  return Object.fromEntries(
    entries.map(([name, field]) => [name, keptFields.has(name) ? field : mapValues(field, change)]),
  );
}
