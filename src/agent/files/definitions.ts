/**
 * Reads the definitions of services and checks, from files and from requests. It applies the members' limits too,
 * because nobody would see a refusal that comes later.
 */

import { RollcallError } from "../../base/lib/errors.ts";
import { isName, isServiceName, nameRule, serviceNameRule } from "../../base/lib/names.ts";
import { isReserved } from "../../base/lib/reserved.ts";
import {
  commonOf,
  definitionOf,
  namedChecks,
  scheduleOf,
} from "../../protocols/consul/translation/check-definitions.ts";
import {
  checkFields,
  isWildcardAddress,
  meantWeights,
  noMesh,
  serviceFields,
  shapeOf,
} from "../../protocols/consul/translation/definition-fields.ts";
import { durationMs } from "../../protocols/consul/go-formats/values.ts";
import { preview } from "../../serving/input/invalid.ts";
import { checksFault } from "../../state/registry/check-faults.ts";
import { checkStatuses, type ProbeCheck, type TtlCheck } from "../../state/registry/checks.ts";
import { declarationDefaults, declarationFault } from "../../state/registry/declaration.ts";
import { registryLimits } from "../../state/registry/limits.ts";
import type { Declaration } from "../../state/registry/model.ts";
import type { ServiceBody } from "../local/contract.ts";
import {
  flag,
  hasContent,
  keyInFiles,
  list,
  map,
  object,
  oneOf,
  optional,
  scalar,
  text,
  token,
  unsupported,
  whole,
  withLine,
  type Reader,
  type Source,
} from "./readers.ts";
import { Fault } from "./tree.ts";

export interface ScriptCheck extends ReturnType<typeof commonOf>, ReturnType<typeof scheduleOf> {
  readonly kind: "script";
  readonly args: readonly string[];
}

export interface DefinedCheck {
  readonly definition: ProbeCheck | TtlCheck | ScriptCheck;
  /** With its id, name and service filled in. Reading them again gives the same check. */
  readonly fields: CheckFields;
  readonly line: number;
}

export interface DefinedService {
  readonly body: ServiceBody;
  readonly token: string;
  readonly checks: readonly DefinedCheck[];
  readonly line: number;
}

/** For one machine. `chars` counts all definitions as JSON. */
export const machineLimits = {
  services: 1_000,
  checks: 4_000,
  // The members count the node's heartbeat as one of its checks.
  checksOfNode: registryLimits.checksPerInstance - 1,
  chars: 8 * 1024 * 1024,
};

const scriptTimeoutMsDefault = 30_000;

/** Only requests may give nanoseconds: in a file, `interval = 10` means something else. */
const duration = scalar<string | number>(
  "",
  'a time with its unit, such as "10s" or "1m30s"',
  (given, source) => {
    if (typeof given !== "string") return typeof given === "number" && source === "request";
    try {
      durationMs(given, "");
      return true;
    } catch {
      return false;
    }
  },
);
const port = whole(0, 65_535);
const weight = optional(whole(0, registryLimits.weightMax));
const remoteScript = unsupported(
  "Scripts are disabled on this agent from remote calls. Put the check into a file",
);
const args: Reader<string[] | undefined> = (values, key, source) =>
  (source === "file" ? list(text) : remoteScript)(values, key, source);

const readers = {
  text,
  texts: list(text),
  pairs: map(text),
  flag,
  duration,
  port,
  threshold: whole(0, registryLimits.checkThresholdMax),
  partition: oneOf(["default"]),
  status: oneOf(checkStatuses),
  headers: map(list(text)),
  taggedAddresses: map(object({ Address: text, Port: port })),
  weights: object({ Passing: weight, Warning: weight }),
  locality: optional(object({ Region: text, Zone: text })),
  arguments: args,
  shellScript: unsupported('write args = ["sh", "-c", "COMMAND"] in a file'),
  otherCheck: unsupported("the agent runs HTTP, TCP, gRPC, TTL and script checks"),
  morePorts: unsupported("a service has one port"),
};

const givenCheck = object({
  ...shapeOf(checkFields, readers),
  Token: token,
  OutputMaxSize: whole(0, 2 ** 31),
  // Consul uses these two only for Docker and H2PING checks.
  Shell: text,
  H2PingUseTLS: flag,
});
type CheckFields = ReturnType<typeof givenCheck>;

const givenService = object({
  Name: text,
  ...shapeOf(serviceFields, readers),
  Token: token,
  Kind: unsupported(
    noMesh,
    (value) => hasContent(value) && !("scalar" in value && value.scalar === "typical"),
  ),
  Proxy: unsupported(noMesh),
  Connect: object({
    Native: unsupported(noMesh),
    Proxy: unsupported(noMesh),
    SidecarService: unsupported(noMesh, () => true),
  }),
  Check: list(withLine(givenCheck)),
  Checks: list(withLine(givenCheck)),
});

export const readService: Reader<DefinedService> = (values, key, source) => {
  const { given, line } = withLine(givenService)(values, key, source);
  const body = bodyOf(given, source);
  const fault = serviceFault(body);
  if (fault !== null) throw new Fault(line, fault);
  // Consul refuses it in a request, but not in a file.
  if (source === "request" && isWildcardAddress(body.Address))
    throw new Fault(line, `Invalid service address: no client can reach ${body.Address}`);
  // Consul numbers `check` after `checks` in a file, and before them in a request.
  const listed = source === "file" ? [...given.Checks, ...given.Check] : [...given.Check, ...given.Checks];
  const lines = new Map(listed.map((check) => [check.given, check.line]));
  const checks = namedChecks([...lines.keys()], { id: body.ID, name: body.Name }).map(
    ([check, { id, name }]) =>
      defineCheck(
        { ...check, ID: id, Name: name, ServiceID: body.ID, Token: given.Token },
        lines.get(check)!,
        source,
      ),
  );
  return { body, token: given.Token, checks, line };
};

/** A check that stands alone. Without `ServiceID` it belongs to the node. */
export const readCheck: Reader<DefinedCheck> = (values, key, source) => {
  const { given, line } = withLine(givenCheck)(values, key, source);
  const ID = given.ID || given.CheckID || given.Name;
  if ((source === "file" ? ID : given.Name) === "") throw new Fault(line, "Missing check name");
  return defineCheck({ ...given, ID }, line, source);
};

function bodyOf(given: ReturnType<typeof givenService>, source: Source): ServiceBody {
  const { Name, Namespace, Tags, Address, Port, Meta, TaggedAddresses, EnableTagOverride } = given;
  const { Locality, SocketPath } = given;
  const absent = source === "file" || given.Weights.Passing === undefined ? 1 : 0;
  const { Passing = 1, Warning = absent } = given.Weights;
  return {
    ID: given.ID || Name,
    Name,
    Namespace,
    Tags,
    Address,
    Port,
    Meta,
    TaggedAddresses,
    Weights: meantWeights(Passing, Warning),
    EnableTagOverride,
    ...(Locality && { Locality }),
    ...(SocketPath !== "" && { SocketPath }),
  };
}

function serviceFault(body: ServiceBody): string | null {
  const { ID, Name, Namespace, Address, Port, Tags, Meta, Locality } = body;
  if (Name === "") return "Missing service name";
  if (!isServiceName(Name) || !isServiceName(ID)) return `the name and the id must be ${serviceNameRule}`;
  if (Namespace !== "" && !isName(Namespace)) return `the namespace must be ${nameRule}`;
  return labelsFault(Meta, { host: Address || "node", port: Port, tags: Tags, zone: Locality?.Zone ?? null });
}

/** Why the members would refuse a service or a node with this meta. Null if they take it. */
export function labelsFault(Meta: ServiceBody["Meta"], declared: Partial<Declaration> = {}): string | null {
  const reserved = Object.keys(Meta).find(isReserved);
  if (reserved !== undefined) return `the meta key ${preview(reserved)} has the reserved prefix rollcall.`;
  if (Object.hasOwn(Meta, "") || Object.hasOwn(Meta, "__proto__"))
    return "a meta key may not be empty or __proto__";
  return declarationFault(
    { ...declarationDefaults, host: "node", port: 0, metadata: Object.entries(Meta), ...declared },
    registryLimits,
  );
}

/** The kinds that a check names. As in Consul, only the first one runs. */
export function kindsOf({ TTL, HTTP, TCP, GRPC, Args = [], ScriptArgs = [] }: CheckFields): string[] {
  const kinds = {
    ttl: durationMs(TTL, ""),
    http: HTTP,
    tcp: TCP,
    grpc: GRPC,
    args: Args.length + ScriptArgs.length,
  };
  return Object.entries(kinds).flatMap(([kind, given]) => (given ? [kind] : []));
}

function defineCheck(fields: CheckFields, line: number, source: Source): DefinedCheck {
  const wrong = (what: string): Fault => new Fault(line, `Invalid check ${preview(fields.ID)}: ${what}`);
  const [kind] = kindsOf(fields);
  if (kind === undefined) throw wrong("it needs one of http, tcp, grpc, ttl and args");
  if (source === "file" && kind !== "ttl" && fields.Interval === "")
    throw wrong('it needs an interval, such as "10s"');
  if (/^(?:serfHealth$|_node_maintenance$|_service_maintenance:)/.test(fields.ID))
    throw wrong("this id is reserved");
  const names = { id: fields.ID, name: fields.Name };
  try {
    const definition = kind === "args" ? scriptOf(fields) : definitionOf(fields, names, "127.0.0.1");
    const fault = faultOfChecks([{ definition }]);
    if (fault !== null) throw new Fault(line, fault);
    return { definition, fields, line };
  } catch (error) {
    const [first] = error instanceof RollcallError ? error.errors : [];
    if (first === undefined) throw error;
    // A URL may have a password.
    throw wrong(
      `${keyInFiles(first.pointer.replace("/Check/", ""))} ${first.detail.replace(/, not ".*/, "")}`,
    );
  }
}

function scriptOf(fields: CheckFields): ScriptCheck {
  const { ID: id, Name: name, Timeout, Args = [], ScriptArgs = [] } = fields;
  const timeoutMs = durationMs(Timeout, "") || scriptTimeoutMsDefault;
  return {
    kind: "script",
    ...commonOf(fields, { id, name }),
    ...scheduleOf(fields),
    timeoutMs,
    args: Args.length > 0 ? Args : ScriptArgs,
  };
}

/** The first limit of the members that the checks of one service, or of the node, break. Null for none. */
export function faultOfChecks(checks: readonly Pick<DefinedCheck, "definition">[]): string | null {
  return checksFault(
    checks.map(({ definition }) => ({
      definition: definition.kind === "script" ? { ...definition, kind: "external" } : definition,
    })),
  );
}
