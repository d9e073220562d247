/** Content negotiation: the headers `Accept` and `Accept-Encoding` (RFC 9110, 12.5). */

interface Range {
  /** In lower case: a media type or a coding, perhaps with `*`. */
  readonly name: string;
  /** 0 to 1; 0: not acceptable. */
  readonly quality: number;
}

/** The choice that the client prefers; null if it does not say, or takes none of them. */
export function preferred<Choice extends string>(
  header: string | undefined,
  choices: readonly Choice[],
): Choice | null {
  const ranges = (header ?? "").split(",").map(readRange);
  const acceptable = choices.filter((choice) =>
    ranges.every(({ name, quality }) => quality > 0 || name !== choice),
  );
  // What is named wins over what only `*` covers. Otherwise the order of the header counts.
  ranges.sort((a, b) => b.quality - a.quality || Number(a.name.includes("*")) - Number(b.name.includes("*")));
  for (const { name, quality } of ranges) {
    const choice = acceptable.find((one) => covers(name, one));
    if (quality > 0 && choice !== undefined) return choice;
  }
  return null;
}

function readRange(text: string): Range {
  const [name = "", ...parameters] = text.split(";").map((part) => part.trim().toLowerCase());
  const quality = Number(parameters.find((one) => one.startsWith("q="))?.slice(2) ?? 1);
  return { name, quality: quality >= 0 && quality <= 1 ? quality : 1 };
}

function covers(name: string, choice: string): boolean {
  if (name === "*" || name === "*/*" || name === choice) return true;
  return name.endsWith("/*") && choice.startsWith(name.slice(0, -1));
}
