/** The units in which a machine's state travels to the members: a service with its checks, or a check of the node. */

import type { LocalCheck, LocalSnapshot, ServiceBody, Subject } from "../local/contract.ts";

export interface Registration extends Subject {
  readonly kind: "service" | "check";
  readonly token: string;
  /** Null for a check of the node. */
  readonly service: ServiceBody | null;
  /** The reason. */
  readonly maintenance: string | undefined;
  readonly checks: readonly LocalCheck[];
}

/** The checks of the node come first, so that no service is up on a failing node. */
export function registrationsOf(snapshot: LocalSnapshot): Registration[] {
  const byService = Map.groupBy(snapshot.checks, ({ serviceId }) => serviceId);
  const ofNode = (byService.get("") ?? []).map((check): Registration => {
    const { id, token } = check;
    return { kind: "check", id, token, service: null, maintenance: undefined, checks: [check] };
  });
  const services = snapshot.services.map(({ body: service, token, maintenance }): Registration => {
    const checks = byService.get(service.ID) ?? [];
    return { kind: "service", id: service.ID, token, service, maintenance: maintenance?.reason, checks };
  });
  return [...ofNode, ...services];
}

/** Compares everything but the results of the checks. */
export function isSameRegistration(one: Registration, other: Registration | null | undefined): boolean {
  return (
    one.token === other?.token && textOf(one.service) === textOf(other.service) && isSameAmendment(one, other)
  );
}

/** Compares what an amendment can change: the maintenance, and which checks there are. */
export function isSameAmendment(one: Registration, other: Registration | null | undefined): boolean {
  if (other?.checks.length !== one.checks.length || one.maintenance !== other.maintenance) return false;
  return one.checks.every(({ id, name, notes, type }, i) => {
    const its = other.checks[i]!;
    return id === its.id && name === its.name && notes === its.notes && type === its.type;
  });
}

export function registrationJson(registration: Registration): object {
  const { service, checks } = registration;
  return service === null ? checkJson(checks[0]!) : { ...service, ...amendmentJson(registration) };
}

export function amendmentJson({ id, maintenance, checks }: Registration): object {
  return { ID: id, Maintenance: maintenance, Checks: checks.map(checkJson) };
}

export function resultJson({ id, status, output }: LocalCheck): object {
  return { CheckID: id, Status: status, Output: output };
}

function checkJson(check: LocalCheck): object {
  return { Name: check.name, Notes: check.notes, Type: check.type, ...resultJson(check) };
}

const texts = new WeakMap<ServiceBody, string>();

/** Cached, because each local change compares all services. */
function textOf(service: ServiceBody | null): string {
  if (service === null) return "";
  if (!texts.has(service)) texts.set(service, JSON.stringify(service));
  return texts.get(service)!;
}
