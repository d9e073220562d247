/**
 * Lengths of text as the contract counts them: in characters (code points), as JSON Schema's maxLength does,
 * so that what a client checks against /openapi.json is what apply allows. UTF-16 units, which `length`
 * counts, are up to twice as many.
 */
export function hasAtMost(chars: number, text: string): boolean {
  if (text.length <= chars) return true;
  return text.length <= 2 * chars && Array.from(text).length <= chars;
}

/**
 * The text, or its first characters and an ellipsis when it has more than `chars`. Never cuts a character in
 * half.
 */
export function shorten(chars: number, text: string): string {
  if (hasAtMost(chars, text)) return text;
  return `${Array.from(text.slice(0, 2 * chars))
    .slice(0, chars)
    .join("")}…`;
}

/** An escaped backslash, an escaped surrogate pair, or (captured) half of such a pair. */
const jsonEscape = /\\(?:\\|ud[89ab]\w\w\\ud[c-f]\w\w|(ud[89a-f][\da-f]{2}))/gi;

/**
 * JSON in which half of a surrogate pair is replaced by U+FFFD, as Go's parser does it. Java and JavaScript programs
 * send such halves when they cut a text to a length, and UTF-8 cannot express them.
 */
export function withWholeCharacters(json: string): string {
  return json.replaceAll(jsonEscape, (escape, half?: string) => (half === undefined ? escape : "\\ufffd"));
}
