/** Instances as lines: `host:port`, or with a second column `host:port blue,green`. */

import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { type LongText } from "../../base/lib/long-text.ts";

type Column = "tags" | "weight" | null;

export function* linesOf(instances: readonly Instance[], column: Column): LongText {
  for (const instance of instances) yield `${lineOf(effective(instance), column)}\n`;
}

function lineOf(declared: Declaration, column: Column): string {
  const address = hostAndPort(declared);
  if (column === null) return address;
  if (column === "weight") return `${address} ${declared.weight}`;
  // A tag may have any characters. A line break would begin a line, and a terminal obeys escapes and bidi marks.
  const tags = declared.tags.map((tag) => tag.replaceAll(/[\s\p{Cc}\p{Bidi_Control}]/gu, "_")).join(",");
  return tags === "" ? address : `${address} ${tags}`;
}
