/** The API names an invalid field by its path, such as `/grants/write/0`. A person needs a sentence. */

export interface FieldFault {
  readonly pointer: string;
  readonly detail: string;
}

/** The fields whose names in the API are not the words of the forms. */
const fieldsInWords: Readonly<Record<string, string>> = {
  valueBase64: "value",
  contentBase64: "content",
  trafficSplit: "split",
  forMs: "duration",
  lifetimeMs: "lifetime",
};

export function faultInWords({ pointer, detail }: FieldFault): string {
  const [field = "request", ...inner] = pointer.split("/").filter((part) => part !== "");
  // A shape such as "an object" says nothing to somebody who has filled in a form.
  const rule = detail
    .replace(/; got (?:an object|a list|an array|"")$/, "")
    .replace("; got ", ". You entered ");
  const name = fieldsInWords[field] ?? field.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const [part] = inner.filter((one) => !/^\d+$/.test(one));
  const subject = part === undefined ? `The ${name}` : `In the ${name}, an entry under "${part}"`;
  return `${subject} ${rule}`.replace(/[.?]?$/, (end) => end || ".");
}
