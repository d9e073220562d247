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
import type { LocalService, LocalSnapshot, LocalView, Maintenance } from "./contract.ts";

export interface Service extends LocalService {
  readonly source: Source;
}

export class LocalState implements LocalView, CheckOwner {
  readonly #services = new Map<string, Service>();
  readonly #checks = new Map<string, Check>();
  readonly #listeners = new Set<() => void>();
  readonly #runner: Runner;
  readonly #log: Logger;
  #maintenance: Maintenance | null = null;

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

  /** Here and below, an empty id means the node. */
  checksOf(serviceId: string): Check[] {
    return [...this.#checks.values()].filter((check) => check.serviceId === serviceId);
  }

  maintenanceOf(serviceId: string): Maintenance | null {
    return serviceId === "" ? this.#maintenance : (this.#services.get(serviceId)?.maintenance ?? null);
  }

  snapshot(): LocalSnapshot {
    const checks = [...this.#checks.values()].map(({ defined, serviceId, token, status, sharedOutput }) => {
      const { id, name, notes, kind } = defined.definition;
      return { id, name, notes, serviceId, type: kind, token, status, output: sharedOutput };
    });
    return { services: [...this.#services.values()], checks, maintenance: this.#maintenance };
  }

  /** Returns how to stop listening. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Replaces all that came from files, in one step. As in Consul, a file wins over a request with the same id. */
  load({ services, checks, settings }: Configuration, agentToken: string): void {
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

  /** Other checks of the service stay, unless `isReplacing`. Throws at a limit, and then changes nothing. */
  register(service: DefinedService, isReplacing: boolean): void {
    const { body, checks, token } = service;
    const others = this.checksOf(body.ID).filter(({ id }) => !checks.some(({ fields }) => fields.ID === id));
    this.#mustFit([...(isReplacing ? [] : others.map(({ defined }) => defined)), ...checks], body);
    if (isReplacing) for (const check of others) this.#dropCheck(check);
    this.#putService(service, "request");
    for (const check of checks) this.#putCheck(withToken(check, token), "request");
    this.#announce();
  }

  /** Its service must exist. Throws at a limit. */
  registerCheck(check: DefinedCheck, token: string): void {
    const others = this.checksOf(check.fields.ServiceID).filter(({ id }) => id !== check.fields.ID);
    this.#mustFit([...others.map(({ defined }) => defined), check]);
    this.#putCheck(withToken(check, token), "request");
    this.#announce();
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
    const serviceId = body?.ID ?? checks[0]?.fields.ServiceID;
    const allChecks = [...this.#checks.values()]
      .filter((one) => one.serviceId !== serviceId)
      .map(({ defined }) => defined)
      .concat(checks);
    const bodies = [...this.#services.values()]
      .map((one) => one.body)
      .filter(({ ID }) => ID !== body?.ID)
      .concat(body ?? []);
    const chars = [...allChecks, ...bodies].reduce((sum, one) => sum + charsOf(one), 0);
    if (
      bodies.length > machineLimits.services ||
      allChecks.length > machineLimits.checks ||
      chars > machineLimits.chars
    )
      throw new RollcallError(
        "too_large",
        `An agent keeps at most ${machineLimits.services} services and ${machineLimits.checks} checks, with 8 MiB of definitions. Deregister some first.`,
      );
  }

  #putService({ body, token }: Pick<Service, "body" | "token">, source: Source): void {
    this.#services.set(body.ID, { body, token, source, maintenance: this.maintenanceOf(body.ID) });
  }

  #putCheck(defined: DefinedCheck, source: Source): void {
    const { ID, ServiceID } = defined.fields;
    const present = this.#checks.get(ID);
    if (present?.serviceId === ServiceID && present.defined.definition.kind === defined.definition.kind)
      return present.redefine(defined, source);
    present?.stop();
    this.#checks.set(ID, new Check(defined, source, this.#runner, this));
  }

  #dropService(id: string): void {
    for (const check of this.checksOf(id)) this.#dropCheck(check);
    this.#services.delete(id);
  }

  #dropCheck(check: Check): void {
    check.stop();
    this.#checks.delete(check.id);
  }

  #announce(): void {
    for (const listener of this.#listeners) listener();
  }
}

function withToken(check: DefinedCheck, Token: string): DefinedCheck {
  return { ...check, fields: { ...check.fields, Token } };
}

const lengths = new WeakMap<object, number>();

function charsOf(definition: object): number {
  if (!lengths.has(definition)) lengths.set(definition, JSON.stringify(definition).length);
  return lengths.get(definition)!;
}
