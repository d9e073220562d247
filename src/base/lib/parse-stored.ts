/** Reads JSON that is kept in metadata or in a key. Any client may have written something else there. */

interface Schema<Value> {
  safeParse(value: unknown): { readonly data?: Value };
}

/** Undefined unless the text is JSON of this schema. */
export function parseStored<Value>(text: string, schema: Schema<Value>): Value | undefined {
  try {
    return schema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
