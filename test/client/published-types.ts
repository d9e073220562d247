/**
 * Holds the client's published types to the schemas of the API. The client cannot derive them, because its package
 * has no dependencies. Nothing runs this file: `npm run types` fails if a type and its schema disagree.
 */

import type { z } from "zod";
import type { CheckState, Frozen, InstanceJson, Json } from "../../src/api/types.ts";
import type * as client from "../../src/client/types.ts";
import type {
  instancePatch,
  instanceRegistration,
} from "../../src/protocols/native/schema/request-schemas.ts";

/** After `JSON.stringify`, no field is `undefined`. */
type Sent<Value> = Value extends object
  ? { [Key in keyof Value]: Sent<Exclude<Value[Key], undefined>> }
  : Value;
type AllFields<Value> = Value extends object
  ? { [Key in keyof Value]-?: AllFields<Exclude<Value[Key], undefined>> }
  : Value;

/** The second comparison finds an optional field that the schema does not have. */
type Describes<Published, Response> = [Sent<Response>, AllFields<Response>] extends [
  Published,
  AllFields<Published>,
]
  ? true
  : false;
type IsAccepted<Published, Request> = [Published, keyof Published] extends [Frozen<Request>, keyof Request]
  ? true
  : false;

type Holds<Claim extends true> = Claim;

export type Comparisons = [
  Holds<Describes<client.Instance, InstanceJson>>,
  Holds<Describes<client.CheckState, CheckState>>,
  Holds<Describes<client.RegisterResponse, Json<"registered">>>,
  Holds<Describes<client.RenewalsResponse, Json<"renewalResults">>>,
  Holds<Describes<client.ServiceList, Json<"discovered">>>,
  // The client handles `goaway` itself.
  Holds<Describes<client.WatchEvent, Exclude<Json<"watchEvent">, { type: "goaway" }>>>,
  Holds<IsAccepted<client.DeclarationChange, z.input<typeof instancePatch>>>,
  Holds<
    IsAccepted<client.CheckDeclaration, NonNullable<z.input<typeof instanceRegistration>["checks"]>[number]>
  >,
];
