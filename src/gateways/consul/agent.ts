/** Registers and removes services for Consul's clients, and takes services and nodes into maintenance mode. */

import { z } from "zod";
import { text, type Answer } from "../../ports/answer.ts";
import { body } from "../../ports/body.ts";
import { parseWith } from "../../serving/input/json.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { submit } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import { permanentMark } from "../../lib/permanent.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { Declaration, Instance, InstanceKey } from "../../registry/model.ts";
import { overrideStatusOf } from "../call.ts";
import { find, serviceOf } from "./agent-index.ts";
import { hasFlag, type ConsulCall } from "./call.ts";
import { statusOf } from "./health.ts";
import { check, checksIn, rulesIn, rulesOf, upkeepOf, type Rule } from "./checks/definitions.ts";
import { mayRunChecks } from "./checks/runner.ts";
import { fields, flagField, pairsField, textField, textsField } from "./fields.ts";
import { asDeclared, keptOf, marks, namespace, nodesPlace, resultsOf, type ConsulFacts } from "./kept.ts";
import { machineOf } from "./machine.ts";
import { isInForce } from "../../state/versions.ts";

/** Go's client writes the content of `TaggedAddresses` in capital letters, and others do not. */
const taggedAddress = z.union([
  z.string(),
  fields({
    Address: textField,
    Port: z
      .number()
      .nullish()
      .transform((given) => given ?? 0),
  }),
]);

/** The fields of a service that agents and the catalog accept. */
export const serviceFields = {
  ID: textField,
  Tags: textsField,
  Address: textField,
  Port: z.number().nullish(),
  Meta: pairsField,
  TaggedAddresses: z.record(z.string(), taggedAddress).nullish(),
  Weights: fields({ Passing: z.number().nullish(), Warning: z.number().nullish() }).nullish(),
  EnableTagOverride: flagField,
  Locality: fields({ Region: textField, Zone: textField }).nullish(),
  SocketPath: textField,
};
export type ServiceFields = z.output<z.ZodObject<typeof serviceFields>>;

const serviceBody = body(
  fields({ ...serviceFields, Name: z.string(), Check: check.nullish(), Checks: z.array(check).nullish() }),
  { mediaTypes: [] },
);
type ServiceRequest = Awaited<ReturnType<typeof serviceBody.read>>;

export const done = text(200, "");

export async function register(call: ConsulCall): Promise<Answer> {
  const given = await serviceBody.read(call.exchange, call.arrival);
  call.grant.mustReach([{ namespace, service: given.Name }]);
  return whileChanged(() => registerService(call, given));
}

async function registerService(call: ConsulCall, given: ServiceRequest): Promise<void> {
  const { Name } = given;
  const id = given.ID || Name;
  const machine = machineOf(call);
  const present = await find(call, "service", id);
  if (present !== null) call.grant.mustReach([present]);
  const owner = { prefix: `service:${id}`, name: `Service '${Name}' check`, machine };
  const declared = declarationOf(given, given.Address || machine);
  const replaced = present !== null && isSameService(present, declared, machine) ? present : null;
  const isPlain =
    replaced === null ? present === null && !isAmbiguous(id, Name, declared.port) : replaced.id === id;
  const key = { namespace, service: Name, id: isPlain ? id : `${id}@${machine}` };
  await submitRegistration(call, {
    key,
    declared,
    kept: kept(given, id, machine),
    rules: rulesOf(checksIn(given), owner),
    present: replaced,
    keepsOthers: !hasFlag(call, "replace-existing-checks"),
    ifRevision: replaced?.service === Name && replaced.id === key.id ? replaced.revision : null,
  });
  // An id belongs to one service only, so a new name replaces the old one.
  if (replaced !== null && replaced.service !== Name)
    await submit(call, { kind: "deregister", ...keyOf(replaced), incarnation: replaced.incarnation });
}

const attemptsMax = 5;

/** Starts again with `precondition_failed`: the service was not what this member knew. */
export async function whileChanged(
  attempt: () => Promise<void>,
  attemptsLeft = attemptsMax,
): Promise<Answer> {
  try {
    await attempt();
    return done;
  } catch (error) {
    const hasChanged = error instanceof RollcallError && error.code === "precondition_failed";
    if (!hasChanged || attemptsLeft === 1) throw error;
    return whileChanged(attempt, attemptsLeft - 1);
  }
}

/** An id made only of the name and the port, like Spring's, is the same on all machines. */
function isAmbiguous(id: string, name: string, port: number): boolean {
  return [name, `${name}-${port}`, `${name}:${port}`].includes(id);
}

/**
 * Whether the instance is the one that registers again. Ids are unique on their machine only, so one that works at
 * another address is another service with the same id.
 */
function isSameService(present: Instance, { host, port }: Declaration, machine: string): boolean {
  const { node, checks } = keptOf(present);
  const isAtSameAddress = present.declared.host === host && present.declared.port === port;
  return node === machine || isAtSameAddress || checks.length === 0 || statusOf(present) === "critical";
}

export function declarationOf(given: ServiceFields, host: string): Declaration {
  if (["0.0.0.0", "::", "[::]"].includes(given.Address))
    throw new RollcallError(
      "invalid_argument",
      `Invalid service address: no client can reach ${given.Address}`,
    );
  return toDeclaration(
    parseWith(registration, {
      host,
      port: given.Port ?? 0,
      tags: given.Tags,
      weight: given.Weights?.Passing ?? 1,
      ...(given.Locality?.Zone && { zone: given.Locality.Zone }),
      metadata: { ...given.Meta, [marks.consul]: JSON.stringify(given.TaggedAddresses ?? {}) },
    }),
  );
}

export function kept(given: ServiceFields, id: string, node: string): Omit<ConsulFacts, "checks"> {
  const { Address, EnableTagOverride: tagOverride, Weights, Locality, SocketPath: socketPath } = given;
  const warningWeight = Weights?.Warning ?? 1;
  return {
    id,
    node,
    ...(Address === "" && { isAtNode: true }),
    ...(tagOverride && { tagOverride }),
    ...(warningWeight !== 1 && { warningWeight }),
    ...(Locality?.Region && { region: Locality.Region }),
    ...(socketPath !== "" && { socketPath }),
  };
}

export interface Registration {
  readonly key: InstanceKey;
  readonly declared: Declaration;
  readonly kept: Omit<ConsulFacts, "checks">;
  /** Without rules, the instance stays until it is deregistered. */
  readonly rules: readonly Rule[];
  readonly present: Instance | null;
  /** Whether checks that it has already stay, unless `rules` has one with the same id. */
  readonly keepsOthers: boolean;
  /** Refuse (precondition_failed) unless the instance has this revision. */
  readonly ifRevision: number | null;
}

/** The checks decide the lease and the status of the declared instance. */
export async function submitRegistration(call: ConsulCall, given: Registration): Promise<void> {
  const { key, declared, present, ifRevision } = given;
  const others = present !== null && given.keepsOthers ? rulesIn(present) : [];
  const rules = [...others.filter(({ id }) => !given.rules.some((rule) => rule.id === id)), ...given.rules];
  const upkeep = upkeepOf(rules);
  if (given.rules.some(({ target }) => target !== null) && (upkeep?.health.checks ?? "") !== "")
    mayRunChecks(call, present);
  // A repeated registration keeps the last results.
  const last = present === null ? null : resultsOf(present);
  const results = new Map(
    rules.map(({ id, status, result }) => [id, result ?? last?.get(id) ?? { status, output: "" }] as const),
  );
  // If the program sends heartbeats, the cluster runs no other checks.
  if ((upkeep?.health.checks ?? "") === "")
    for (const { id, target } of rules)
      if (target !== null) results.set(id, { status: "passing", output: "" });
  const before = present?.declared.status ?? "starting";
  const { status, stored } = asDeclared(results, before === "up" ? "starting" : before);
  const checks = rules.map(({ id, name, notes, type, ttlMs, removeAfterMs }) => ({
    id,
    name,
    notes,
    type,
    ttlMs,
    removeAfterMs,
  }));
  const metadata = new Map(declared.metadata);
  for (const mark of [permanentMark[0], marks.check, marks.results]) metadata.delete(mark);
  metadata.set(marks.service, JSON.stringify({ ...given.kept, checks } satisfies ConsulFacts));
  if (stored !== null) metadata.set(marks.results, stored);
  if (upkeep === null) metadata.set(...permanentMark);
  const [first] = rules;
  // While a cluster is being upgraded, members of earlier releases look for the check here.
  if (!isInForce("consulCheckList", call.member.registry) && first !== undefined)
    metadata.set(marks.check, `${first.id}@${given.kept.node}`);
  const ttlMs = upkeep?.ttlMs ?? registryLimits.ttlMsMax;
  await submit(call, {
    kind: "register",
    ...key,
    declared: { ...declared, metadata: [...metadata], status, ttlMs },
    session: null,
    ifAbsent: false,
    ifRevision,
    ...(upkeep !== null && !isTooNew(call, upkeep.health.checks) && { health: upkeep.health }),
  });
}

export async function deregister(call: ConsulCall): Promise<Answer> {
  const instance = await serviceOf(call);
  await submit(call, { kind: "deregister", ...keyOf(instance), incarnation: null });
  return done;
}

/** Maintenance mode is an operator's override, so it outlives heartbeats and registrations. */
export async function setMaintenance(call: ConsulCall): Promise<Answer> {
  const isEnabled = flagIn(call, "enable");
  return setMaintenanceOf(call, await serviceOf(call), isEnabled);
}

/** The node is the machine that asks. */
export async function setNodeMaintenance(call: ConsulCall): Promise<Answer> {
  const isEnabled = flagIn(call, "enable");
  const node = machineOf(call);
  const key = { ...nodesPlace, id: node };
  if (call.member.registry.instance(key) === null) await registerNode(call, node, []);
  return setMaintenanceOf(call, call.member.registry.instance(key)!, isEnabled);
}

/** Registers a service or a node again with other checks. */
export function registerAgain(
  call: ConsulCall,
  present: Instance,
  checks: Pick<Registration, "rules" | "keepsOthers">,
): Promise<void> {
  const { declared, revision: ifRevision } = present;
  const unchanged = { key: keyOf(present), declared, kept: keptOf(present), present, ifRevision };
  return submitRegistration(call, { ...unchanged, ...checks });
}

/** Adds checks to the machine, which gets an entry of its own for them. */
export async function registerNode(call: ConsulCall, node: string, rules: readonly Rule[]): Promise<void> {
  const key = { ...nodesPlace, id: node };
  const present = call.member.registry.instance(key);
  if (present !== null) return registerAgain(call, present, { rules, keepsOthers: true });
  const declared = declarationOf(noService, node);
  const rest = { kept: { id: node, node }, present: null, keepsOthers: false, ifRevision: null };
  await submitRegistration(call, { key, declared, rules, ...rest });
}

/** For nodes, which have some of these fields. */
export const noService: ServiceFields = parseWith(fields(serviceFields), {});

async function setMaintenanceOf(call: ConsulCall, instance: Instance, isEnabled: boolean): Promise<Answer> {
  const what = instance.namespace === namespace ? "service" : "node";
  const noReason = `Maintenance mode is enabled for this ${what}, but no reason was provided. This is a default message.`;
  const reason = call.query.get("reason") || noReason;
  await overrideStatusOf(call, keyOf(instance), isEnabled ? "draining" : null, reason);
  return done;
}

/** Accepts the texts of Go's `ParseBool`, in any case. */
function flagIn({ query }: ConsulCall, name: string): boolean {
  const given = query.get(name) ?? "";
  if (/^(?:1|t|true)$/i.test(given)) return true;
  if (/^(?:0|f|false)$/i.test(given)) return false;
  throw invalidArgument([{ pointer: name, detail: "must be true or false" }]);
}

/**
 * While a cluster is being upgraded, some members do not know health rules. A service with a TTL can do without:
 * it is gone at once when its lease ends.
 */
function isTooNew({ member }: ConsulCall, checks: string): boolean {
  return !isInForce("healthRules", member.registry) && checks === "";
}

export function keyOf({ namespace: of, service, id }: InstanceKey): InstanceKey {
  return { namespace: of, service, id };
}
