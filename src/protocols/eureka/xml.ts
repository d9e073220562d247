/**
 * XML with the same content as JSON, as Eureka's server converts them: fields that begin with @ are attributes,
 * `$` is the text beside them, and an array is a repeated element.
 */

import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { memoize } from "../../base/text/memoize.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";

const entities = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&apos;",
  "\r": "&#13;",
} as const;

/** A map whose keys come from clients. In XML each entry is an element, even if its key is `$` or begins with @. */
export class TextMap {
  readonly #entries: Readonly<Record<string, string>>;

  constructor(entries: Readonly<Record<string, string>>) {
    this.#entries = entries;
  }

  toJSON(): Readonly<Record<string, string>> {
    return this.#entries;
  }
}

export function writeXml(name: string, value: unknown): string {
  if (value === undefined) return "";
  if (Array.isArray(value)) return value.map((item) => writeXml(name, item)).join("");
  const tag = nameFor(name);
  if (typeof value !== "object" || value === null) return `<${tag}>${escaped(value)}</${tag}>`;
  let [attributes, content] = ["", ""];
  if (value instanceof TextMap)
    for (const [key, text] of Object.entries(value.toJSON())) content += writeXml(key, text);
  else
    for (const [key, inner] of Object.entries(value)) {
      if (key.startsWith("@")) attributes += ` ${nameFor(key.slice(1))}="${escaped(inner)}"`;
      else content += key === "$" ? escaped(inner) : writeXml(key, inner);
    }
  return `<${tag}${attributes}>${content}</${tag}>`;
}

/** Keys of metadata may have any characters. */
const nameFor = memoize((key) => key.replaceAll(/[^\w.-]/g, "_").replace(/^(?![A-Za-z_])/, "_"));

function escaped(value: unknown): string {
  const text = String(value);
  if (/^[\w.:/$-]*$/.test(text)) return text;
  return text
    // XML cannot express these at all.
    // oxlint-disable-next-line no-control-regex
    .replaceAll(/[\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]/g, " ")
    .replaceAll(/[&<>"'\r]/g, (character) => entities[character as keyof typeof entities]);
}

/** Reads attributes, text and elements. Throws `invalid_argument` if it is not XML. */
export function readXml(text: string): unknown {
  try {
    const { root } = parseXml(text.trimStart());
    return root === null ? {} : { [root.name]: valueOf(root) };
  } catch {
    // Also a RangeError, for elements nested too deeply.
    throw invalidArgument([{ pointer: "", detail: "is not XML that can be read" }]);
  }
}

/** Text alone, or the fields. Between elements, text is only indentation. */
function valueOf({ attributes, children, text }: XmlElement): unknown {
  const fields = Object.entries(attributes).map(([name, value]) => [`@${name}`, value] as const);
  const inner = children.filter((child) => child instanceof XmlElement);
  if (inner.length > 0)
    return Object.fromEntries([...fields, ...inner.map((child) => [child.name, valueOf(child)] as const)]);
  return fields.length === 0 ? text : Object.fromEntries([...fields, ["$", text]]);
}
