/** The bodies of `/v1/catalog/register` and `/v1/catalog/deregister`. */

import { z } from "zod";
import { body } from "../../../serving/listeners/http/body.ts";
import { schemas, serviceShape } from "../translation/definition-schemas.ts";
import {
  fields,
  flagField,
  lenientBody,
  pairsField,
  partitionField,
  textField,
  unsupported,
} from "../go-formats/fields.ts";

const check = fields({
  Node: textField,
  CheckID: textField,
  Name: textField,
  Notes: textField,
  Status: schemas.status,
  ServiceID: textField,
  Output: textField,
  Type: textField,
  Definition: z.record(z.string(), z.unknown()).nullish(),
});
export type Check = z.output<typeof check>;

const place = { Node: textField, Datacenter: textField, Namespace: textField, Partition: partitionField };

export const registrationBody = body(
  fields({
    ...place,
    ID: textField,
    Address: textField,
    TaggedAddresses: pairsField,
    NodeMeta: pairsField,
    Locality: schemas.locality,
    SkipNodeUpdate: flagField,
    PeerName: unsupported("there are no peers"),
    Service: fields({ ...serviceShape, Service: textField }).nullish(),
    Check: check.nullish(),
    Checks: z.array(check).nullish(),
  }),
  lenientBody,
);
export type Registration = Awaited<ReturnType<typeof registrationBody.read>>;

export const deregistrationBody = body(
  fields({ ...place, ServiceID: textField, CheckID: textField }),
  lenientBody,
);
