/** Services and checks in a request to a member. They are apart from their translation, which agents use without zod. */

import { z } from "zod";
import { checkStatuses } from "../../../state/registry/checks.ts";
import { checkFields, noMesh, serviceFields, shapeOf } from "./definition-fields.ts";
import {
  durationField,
  fields,
  flagField,
  numberField,
  pairsField,
  partitionField,
  textField,
  textsField,
  unsupported,
} from "../go-formats/fields.ts";

const otherCheck = unsupported("members run only HTTP, TCP, gRPC and TTL checks");
const taggedAddress = z.union([
  z.string().transform((Address) => ({ Address, Port: 0 })),
  fields({ Address: textField, Port: numberField }),
]);

export const schemas = {
  text: textField,
  texts: textsField,
  pairs: pairsField,
  flag: flagField,
  duration: durationField,
  port: numberField,
  threshold: numberField,
  partition: partitionField,
  status: z.enum(["", ...checkStatuses], { error: "must be passing, warning or critical" }).nullish(),
  headers: z.record(z.string(), textsField).nullish(),
  taggedAddresses: z.record(z.string(), taggedAddress).nullish(),
  // Consul's catalog ignores weights without `Passing`. The weight 0 would take the instance out of use.
  weights: fields({ Passing: z.int().nullish(), Warning: numberField })
    .transform(({ Passing, Warning }) => (typeof Passing === "number" ? { Passing, Warning } : null))
    .nullish(),
  locality: fields({ Region: textField, Zone: textField }).nullish(),
  arguments: otherCheck,
  shellScript: otherCheck,
  otherCheck,
  morePorts: unsupported("a service has one port"),
};

export const checkSchema = fields(shapeOf(checkFields, schemas));
export type CheckFields = z.output<typeof checkSchema>;

/** The agent API and the catalog each add their own fields to it. */
export const serviceShape = {
  ...shapeOf(serviceFields, schemas),
  Kind: textField,
  Proxy: fields({
    DestinationServiceName: textField,
    DestinationServiceID: textField,
    LocalServiceAddress: textField,
    LocalServicePort: numberField,
    LocalServiceSocketPath: textField,
    Mode: textField,
    Config: unsupported(noMesh),
    Upstreams: unsupported(noMesh),
    Expose: unsupported(noMesh),
    MeshGateway: unsupported(noMesh),
    TransparentProxy: unsupported(noMesh),
    AccessLogs: unsupported(noMesh),
    EnvoyExtensions: unsupported(noMesh),
  }).nullish(),
  Connect: fields({
    Native: flagField,
    SidecarService: z.null({ error: `is not supported: ${noMesh}` }).optional(),
  }).nullish(),
  PeerName: unsupported("there are no peers"),
};
export type ServiceFields = z.output<z.ZodObject<typeof serviceShape>>;
