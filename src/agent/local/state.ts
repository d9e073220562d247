/** The services and checks of this machine. Files and requests change them, and the uplink copies them to the members. */

import { RollcallError } from "../../base/lib/errors.ts";
import type { Logger } from "../../base/observability/logger.ts";
import type { CheckStatus } from "../../state/registry/checks.ts";
import {
  faultOfChecks,
  machineLimits,
  type DefinedCheck,
  type DefinedService,
} from "../files/definitions.ts";
import type { Configuration } from "../files/folder.ts";
import type { Source } from "../files/readers.ts";
import { Check, type CheckOwner, type Runner } from "./check.ts";
import type { Change, LocalCheck, LocalService, LocalSnapshot, LocalView, Maintenance } from "./contract.ts";

export interface Service extends LocalService {
  readonly source: Source;
}

export class LocalState implements LocalView, CheckOwner {
  readonly #services = new Map<string, Service>();
  readonly #checks = new Map<string, Check>();
  /** The same checks, by the id of their service. */
  readonly #checksByService = new Map<string, Set<Check>>();
  readonly #listeners = new Set<() => void>();
  readonly #runner: Runner;
  readonly #log: Logger;
  #maintenance: Maintenance | null = null;
  #agentToken = "";
  /** The length of all definitions as JSON. */
  #chars = 0;

  constructor(runner: Runner, log: Logger) {
    this.#runner = runner;
    this.#log = log;
  }

  get services(): ReadonlyMap<string, Service> {
    return this.#services;
  }

  get checks(): ReadonlyMap<string, Check> {
    return this.#checks;
  }

  get agentToken(): string {
    return this.#agentToken;
  }

  /** Here and below, an empty id means the node. */
  checksOf(serviceId: string): Check[] {
    return [...(this.#checksByService.get(serviceId) ?? [])];
  }

  maintenanceOf(serviceId: string): Maintenance | null {
    return serviceId === "" ? this.#maintenance : (this.#services.get(serviceId)?.maintenance ?? null);
  }

  snapshot(): LocalSnapshot {
    return {
      services: [...this.#services.values()],
      checks: [...this.#checks.values()].map((check) => localCheck(check.defined, check)),
      maintenance: this.#maintenance,
      token: this.#agentToken,
    };
  }

  /** Returns how to stop listening. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Replaces all that came from files, in one step. As in Consul, a file wins over a request with the same id. */
  load({ services, checks, settings }: Configuration, agentToken: string): void {
    this.#agentToken = agentToken;
    const serviceIds = new Set(services.map(({ body }) => body.ID));
    const checkIds = new Set(checks.map(({ fields }) => fields.ID));
    for (const [id, { source }] of this.#services)
      if (source === "file" && !serviceIds.has(id)) this.#dropService(id);
    for (const check of this.#checks.values())
      if (check.source === "file" && !checkIds.has(check.id)) this.#dropCheck(check);

    const { fileToken = "", defaultToken = "" } = settings;
    for (const { body, token } of services)
      this.#putService({ body, token: token || fileToken || defaultToken || agentToken }, "file");
    for (const check of checks) {
      const { Token, ServiceID } = check.fields;
      const token =
        Token || (this.#services.get(ServiceID)?.token ?? (fileToken || agentToken || defaultToken));
      this.#putCheck(withToken(check, token), "file");
    }
    this.#announce();
  }

  /** Other checks of the service stay, unless `isReplacing`. Throws at a limit. */
  registration(service: DefinedService, isReplacing: boolean): Change {
    const { body, token } = service;
    const checks = service.checks.map((check) => withToken(check, token));
    const others = this.checksOf(body.ID).filter(({ id }) => !checks.some(({ fields }) => fields.ID === id));
    const dropped = isReplacing ? others : [];
    this.#mustFit([...(isReplacing ? [] : others.map(({ defined }) => defined)), ...checks], body);
    return {
      subject: { kind: "service", id: body.ID },
      isAmendment: false,
      preview: (snapshot) =>
        withService(this.#withChecks(snapshot, checks, dropped), {
          body,
          token,
          maintenance: this.maintenanceOf(body.ID),
        }),
      apply: () => {
        for (const check of dropped) this.#dropCheck(check);
        this.#putService(service, "request");
        for (const check of checks) this.#putCheck(check, "request");
        this.#announce();
      },
    };
  }

  /** Its service must exist. Throws at a limit. */
  checkRegistration(given: DefinedCheck, token: string): Change {
    const check = withToken(given, token);
    const { ID, ServiceID } = check.fields;
    const others = this.checksOf(ServiceID).filter(({ id }) => id !== ID);
    this.#mustFit([...others.map(({ defined }) => defined), check]);
    return {
      subject: ServiceID === "" ? { kind: "check", id: ID } : { kind: "service", id: ServiceID },
      isAmendment: ServiceID !== "",
      preview: (snapshot) => this.#withChecks(snapshot, [check], []),
      apply: () => {
        this.#putCheck(check, "request");
        this.#announce();
      },
    };
  }

  /** The service must exist. */
  maintenanceChange(serviceId: string, maintenance: Maintenance | null): Change {
    const service = this.#services.get(serviceId);
    return {
      subject: { kind: service === undefined ? "node" : "service", id: serviceId },
      isAmendment: service !== undefined,
      preview: (snapshot) =>
        service === undefined
          ? { ...snapshot, maintenance }
          : withService(snapshot, { ...service, maintenance }),
      apply: () => this.setMaintenance(serviceId, maintenance),
    };
  }

  /** Adds what requests had registered before a restart, unless a file has taken its id or removed its service. */
  restore(services: readonly DefinedService[], checks: readonly DefinedCheck[]): void {
    for (const service of services)
      if (!this.#services.has(service.body.ID)) this.#putService(service, "request");
    for (const check of checks) {
      const { ID, ServiceID } = check.fields;
      if (!this.#checks.has(ID) && (ServiceID === "" || this.#services.has(ServiceID)))
        this.#putCheck(check, "request");
    }
  }

  deregister(serviceId: string): void {
    this.#dropService(serviceId);
    this.#announce();
  }

  deregisterCheck(check: Check): void {
    this.#dropCheck(check);
    this.#announce();
  }

  setMaintenance(serviceId: string, maintenance: Maintenance | null): void {
    const service = this.#services.get(serviceId);
    if (serviceId === "") this.#maintenance = maintenance;
    else if (service !== undefined) this.#services.set(serviceId, { ...service, maintenance });
    this.#announce();
  }

  changed({ id, status, output }: Check, before: CheckStatus): void {
    const level =
      status === before && status !== "critical" ? "debug" : status === "passing" ? "info" : "warn";
    this.#log[level]({ check: id, output: output.trim().slice(0, 200) }, `check is ${status}`);
    this.#announce();
  }

  gaveUp({ id, serviceId }: Check): void {
    this.#log.warn(
      { service: serviceId, check: id },
      "service deregistered, because its check stayed critical",
    );
    this.deregister(serviceId);
  }

  stop(): void {
    for (const check of this.#checks.values()) check.stop();
  }

  /** `checks`: all that one service, or the node, would have. */
  #mustFit(checks: readonly DefinedCheck[], body?: Service["body"]): void {
    const fault = faultOfChecks(checks);
    if (fault !== null) throw new RollcallError("invalid_argument", fault);
    const serviceId = body?.ID ?? checks[0]!.fields.ServiceID;
    if (serviceId === "" && checks.length > machineLimits.checksOfNode)
      throw new RollcallError("invalid_argument", `A node has at most ${machineLimits.checksOfNode} checks.`);
    const [oldChecks, oldBody] = [this.checksOf(serviceId), body && this.#services.get(body.ID)?.body];
    const added = charsOf([...checks, body]) - charsOf([...oldChecks.map(({ defined }) => defined), oldBody]);
    if (
      this.#services.size + Number(body !== undefined && oldBody === undefined) > machineLimits.services ||
      this.#checks.size - oldChecks.length + checks.length > machineLimits.checks ||
      this.#chars + added > machineLimits.chars
    )
      throw new RollcallError(
        "too_large",
        `An agent keeps at most ${machineLimits.services} services and ${machineLimits.checks} checks, with 8 MiB of definitions. Deregister some first.`,
      );
  }

  #putService({ body, token }: Pick<Service, "body" | "token">, source: Source): void {
    this.#chars += charsOf([body]) - charsOf([this.#services.get(body.ID)?.body]);
    this.#services.set(body.ID, { body, token, source, maintenance: this.maintenanceOf(body.ID) });
  }

  #putCheck(defined: DefinedCheck, source: Source): void {
    const { ID, ServiceID } = defined.fields;
    const continued = this.#continuedBy(defined);
    this.#chars += charsOf([defined]) - charsOf([continued?.defined]);
    if (continued !== undefined) return continued.redefine(defined, source);
    const replaced = this.#checks.get(ID);
    if (replaced !== undefined) this.#dropCheck(replaced);
    const check = new Check(defined, source, this.#runner, this);
    this.#checks.set(ID, check);
    this.#checksByService.getOrInsertComputed(ServiceID, () => new Set()).add(check);
  }

  /** The present check that keeps its result under this definition. */
  #continuedBy({ fields, definition }: DefinedCheck): Check | undefined {
    const present = this.#checks.get(fields.ID);
    const isSame =
      present?.serviceId === fields.ServiceID && present.defined.definition.kind === definition.kind;
    return isSame ? present : undefined;
  }

  /** As after `#dropCheck` and `#putCheck`, and in the same order. */
  #withChecks(
    snapshot: LocalSnapshot,
    put: readonly DefinedCheck[],
    dropped: readonly Check[],
  ): LocalSnapshot {
    const checks = new Map(snapshot.checks.map((check) => [check.id, check]));
    for (const { id } of dropped) checks.delete(id);
    for (const defined of put) {
      const continued = this.#continuedBy(defined);
      if (continued === undefined) checks.delete(defined.fields.ID);
      checks.set(defined.fields.ID, localCheck(defined, continued));
    }
    return { ...snapshot, checks: [...checks.values()] };
  }

  #dropService(id: string): void {
    for (const check of this.checksOf(id)) this.#dropCheck(check);
    this.#chars -= charsOf([this.#services.get(id)?.body]);
    this.#services.delete(id);
  }

  #dropCheck(check: Check): void {
    check.stop();
    this.#chars -= charsOf([check.defined]);
    this.#checks.delete(check.id);
    const siblings = this.#checksByService.get(check.serviceId);
    if (siblings?.delete(check) && siblings.size === 0) this.#checksByService.delete(check.serviceId);
  }

  #announce(): void {
    for (const listener of this.#listeners) listener();
  }
}

function withToken(check: DefinedCheck, Token: string): DefinedCheck {
  return { ...check, fields: { ...check.fields, Token } };
}

/** Without `running`, it has its first status. */
function localCheck({ definition, fields }: DefinedCheck, running?: Check): LocalCheck {
  const { id, name, notes, kind: type } = definition;
  const [status, output] = [running?.status ?? (fields.Status || "critical"), running?.sharedOutput ?? ""];
  return { id, name, notes, serviceId: fields.ServiceID, type, token: fields.Token, status, output };
}

function withService(snapshot: LocalSnapshot, service: LocalService): LocalSnapshot {
  const others = snapshot.services.filter(({ body }) => body.ID !== service.body.ID);
  return { ...snapshot, services: [...others, service] };
}

const lengths = new WeakMap<object, number>();

function charsOf(definitions: readonly (object | undefined)[]): number {
  let sum = 0;
  for (const one of definitions) {
    if (one === undefined) continue;
    if (!lengths.has(one)) lengths.set(one, JSON.stringify(one).length);
    sum += lengths.get(one)!;
  }
  return sum;
}
