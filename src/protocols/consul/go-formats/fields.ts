/** Schemas for the fields of a body, as lenient as Consul's. */

import { z } from "zod";
import { parseForeignJson } from "../../../serving/input/json.ts";
import { bodyCounts } from "../translation/definition-fields.ts";
import { isZero } from "./values.ts";

/** Options for a JSON body. Consul ignores its media type. */
export const lenientBody = {
  mediaTypes: [],
  parse: (text: string) => parseForeignJson(text, { limits: bodyCounts }),
};

/** An object as Consul reads it: `ServiceID`, `serviceid` and `service_id` are the same field. Others are ignored. */
export function fields<Shape extends z.core.$ZodLooseShape>(shape: Shape, error?: string) {
  const names = new Map(Object.keys(shape).map((name) => [name.toLowerCase(), name]));
  return z.preprocess(
    (given) => {
      if (typeof given !== "object" || given === null || Array.isArray(given)) return given;
      // In place, because an error message looks up the wrong value in the body by the name in the schema.
      for (const [spelled, value] of Object.entries(given)) {
        const name = names.get(spelled.replaceAll("_", "").toLowerCase());
        if (name !== undefined) Object.assign(given, { [name]: value });
      }
      return given;
    },
    z.object(shape, error),
  );
}

// Go's client sends null for absent fields.
export const textField = z
  .string()
  .nullish()
  .transform((given) => given ?? "");
export const flagField = z
  .boolean()
  .nullish()
  .transform((given) => given ?? false);
/** A text, or a number of nanoseconds. */
export const durationField = z
  .union([z.string(), z.number()])
  .nullish()
  .transform((given) => given ?? "");
export const numberField = z
  .int()
  .nullish()
  .transform((given) => given ?? 0);
export const textsField = z
  .array(textField)
  .nullish()
  .transform((given) => given ?? []);
export const pairsField = z
  .record(z.string(), textField)
  .nullish()
  .transform((given) => given ?? {});

/** A field of Consul that Rollcall cannot honour. It is accepted only with its zero value, which clients always send. */
export function unsupported(why: string) {
  return z
    .unknown()
    .optional()
    .refine(isZero, { error: `is not supported: ${why}` });
}

/** Open-source Consul has only this one. */
export const partitionField = z.enum(["", "default"], { error: "must be default" }).nullish();
