/**
 * The fields of Consul's services and checks, each with its kind. Members read a kind with zod (`definition-schemas.ts`),
 * and agents with readers that know lines (`agent/files/definitions.ts`).
 */

export const checkFields = {
  ID: "text",
  CheckID: "text",
  Name: "text",
  Notes: "text",
  ServiceID: "text",
  Namespace: "text",
  Partition: "partition",
  Status: "status",
  TTL: "duration",
  HTTP: "text",
  Method: "text",
  Header: "headers",
  Body: "text",
  DisableRedirects: "flag",
  TCP: "text",
  TCPUseTLS: "flag",
  GRPC: "text",
  GRPCUseTLS: "flag",
  TLSServerName: "text",
  TLSSkipVerify: "flag",
  Interval: "duration",
  Timeout: "duration",
  SuccessBeforePassing: "threshold",
  FailuresBeforeWarning: "threshold",
  FailuresBeforeCritical: "threshold",
  DeregisterCriticalServiceAfter: "duration",
  Args: "arguments",
  ScriptArgs: "arguments",
  Script: "shellScript",
  DockerContainerID: "otherCheck",
  UDP: "otherCheck",
  H2PING: "otherCheck",
  OSService: "otherCheck",
  AliasNode: "otherCheck",
  AliasService: "otherCheck",
} as const;

/** Without the fields of the service mesh, which members store and agents refuse. */
export const serviceFields = {
  ID: "text",
  Tags: "texts",
  Address: "text",
  Port: "port",
  Meta: "pairs",
  TaggedAddresses: "taggedAddresses",
  Weights: "weights",
  EnableTagOverride: "flag",
  Locality: "locality",
  SocketPath: "text",
  Namespace: "text",
  Partition: "partition",
  Ports: "morePorts",
} as const;

/** Gives each field the reader of its kind. */
export function shapeOf<Readers, Fields extends Record<string, keyof Readers>>(
  fields: Fields,
  readers: Readers,
) {
  const entries = Object.entries(fields).map(([name, kind]) => [name, readers[kind]]);
  return Object.fromEntries(entries) as { [Name in keyof Fields]: Readers[Fields[Name]] };
}

/** For the body of a request. A service at all its other limits has a third of each. */
export const bodyCounts = { values: 20_000, objects: 2_000 };

export const noMesh = "there is no service mesh";

export function isWildcardAddress(address: string): boolean {
  return ["0.0.0.0", "::", "[::]"].includes(address);
}

/** Two zeros are how Go's clients say that they have no weights. */
export function meantWeights(Passing: number, Warning: number): { Passing: number; Warning: number } {
  return Passing + Warning > 0 ? { Passing, Warning } : { Passing: 1, Warning: 1 };
}
