/**
 * How names of services and instances are written in a terminal, so that they can be pasted back as they stand: in
 * `web/a1` the slash parts service and id, and no shell takes a name apart.
 */

/**
 * Characters at which a shell or the slash would split a name, a minus that would begin an option, and text that
 * `readName` would decode.
 */
// oxlint-disable-next-line no-control-regex -- control characters are among them
const mistakable = /[\u0000-$&-*;<>?[-\]`{-\u007f/]|%(?=[0-7][0-9a-f])|^-/gi;

/** `a/b c` becomes `a%2Fb%20c`. */
export function writeName(name: string): string {
  return name.replaceAll(
    mistakable,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}

/** The opposite of `writeName`. Takes a name that was typed without any encoding as it is. */
export function readName(written: string): string {
  return written.replaceAll(/%([0-7][0-9a-f])/gi, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/** `SERVICE/ID` */
export function writeInstance({ service, id }: { readonly service: string; readonly id: string }): string {
  return `${writeName(service)}/${writeName(id)}`;
}

/** For any other text in a command: in quotes, if a shell would take it apart. */
export function shellWord(word: string): string {
  return /^[\w./:=@%+-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
