/** Makes text from clients safe to show in a terminal, a log or the console. */

/**
 * Control characters of ASCII (except tab and line break) and of Latin 1, and those that change the writing
 * direction. With them, a client's text could move the cursor or hide what follows.
 */
// oxlint-disable-next-line no-control-regex -- it searches for control characters
const obeyed = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

/** Escapes control characters, so that they are shown and have no effect. */
export function printable(text: string): string {
  return text.replaceAll(obeyed, escaped);
}

/** For one value within a line: also escapes line breaks and tabs. */
export function printableLine(text: string): string {
  return printable(text).replaceAll("\n", "\\n").replaceAll("\t", "\\t");
}

/** As in JSON. */
function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
