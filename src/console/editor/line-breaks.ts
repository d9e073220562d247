/** A text field has line feeds only. Texts with other line breaks are shown with these, and get their own back. */

const anyLineBreak = /\r\n?|\n/;

export function asTyped(text: string): string {
  return text.split(anyLineBreak).join("\n");
}

/** With line breaks like the first one of `original`. */
export function withLineBreaksOf(original: string, typed: string): string {
  const [lineBreak = "\n"] = anyLineBreak.exec(original) ?? [];
  return typed.replaceAll("\n", lineBreak);
}
