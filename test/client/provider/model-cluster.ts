/**
 * The real state machine behind the routes that a provider uses, in virtual time. Requests are read with the API's own
 * schemas. It can be restored from a backup, or replaced by an empty cluster.
 */

import { renewAfterMs, instanceJson } from "../../../src/protocols/native/schema/render.ts";
import * as schemas from "../../../src/protocols/native/schema/request-schemas.ts";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import type { MemberRequest, MemberResponse } from "../../../src/client/cluster/transport.ts";
import { parseWith } from "../../../src/serving/input/json.ts";
import { toDeclaration } from "../../../src/serving/input/registration.ts";
import { statusOf } from "../../../src/serving/listeners/http/problem.ts";
import type { Command } from "../../../src/state/machine/commands.ts";
import { Machine } from "../../../src/state/machine/machine.ts";
import { continueAfterRestore } from "../../../src/state/machine/restore.ts";
import type { Instance, InstanceKey } from "../../../src/state/registry/model.ts";
import { LocalMember } from "../../support/clusters/local-member.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";

type Records = Map<string, Uint8Array>;

const idle = { random: () => 0, overload: { pressure: { load: 0 } } };

export class ModelCluster {
  /** Counts the restores and the new clusters. */
  epoch = 0;
  readonly #time: VirtualTime;
  #member: LocalMember;
  #advancedToMs = 0;
  #records: Records = new Map();
  #backup: Records = new Map();

  constructor(time: VirtualTime) {
    this.#time = time;
    this.#member = this.#start(new Machine());
  }

  instance(service: string, id: string): Instance | null {
    this.#advance();
    return this.#member.registry.instance({ namespace: "default", service, id });
  }

  backUp(): void {
    const { puts, deletes } = this.#member.registry.takeChanges();
    for (const key of deletes) this.#records.delete(key);
    for (const [key, value] of puts) this.#records.set(key, value);
    this.#backup = new Map(this.#records);
  }

  restore(): void {
    this.#records = new Map(this.#backup);
    const machine = Machine.load([...this.#records].sort(([a], [b]) => (a < b ? -1 : 1)));
    const nowMs = this.#member.wallClock();
    continueAfterRestore(machine, { term: 1, savedAtMs: nowMs, nowMs });
    this.#replace(machine);
  }

  /** @param others The registrations of other services that come first. */
  createAgain(others: number): void {
    this.#records = new Map();
    this.#backup = new Map();
    this.#replace(new Machine());
    for (let i = 0; i < others; i += 1) {
      const declared = toDeclaration(parseWith(schemas.instanceRegistration, { host: "other", port: i }));
      const key = { namespace: "default", service: "other", id: "o" };
      this.#member.commit({
        kind: "register",
        ...key,
        declared,
        session: null,
        ifAbsent: false,
        ifRevision: null,
      });
    }
  }

  async respond(request: MemberRequest): Promise<MemberResponse> {
    await this.#hold(new URL(request.path, request.server));
    this.#advance();
    const headers = { "rollcall-cluster": `c${this.epoch}` };
    try {
      return { status: 200, headers, body: JSON.stringify(await this.#handle(request)) };
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      const { code, message: detail, outcome } = error;
      return { status: statusOf(code, false), headers, body: JSON.stringify({ code, detail, outcome }) };
    }
  }

  /** A long poll waits for a change of its service. */
  async #hold({ pathname, searchParams }: URL): Promise<void> {
    const service = decodeURIComponent(pathname.split("/")[3] ?? "");
    const untilMs = this.#time.nowMs + Number(searchParams.get("waitMs"));
    const current = (): string =>
      `c${this.epoch}:${this.#member.registry.service("default", service).revision}`;
    while (this.#time.nowMs < untilMs && searchParams.get("afterRevision") === current()) {
      await new Promise<void>((resolve) => this.#time.plan(1_000, resolve));
      this.#advance();
    }
  }

  #start(machine: Machine): LocalMember {
    const member = new LocalMember();
    member.replaceRegistry(machine);
    member.wallClock = () => 1_760_000_000_000 + Math.round(this.#time.nowMs);
    return member;
  }

  #replace(machine: Machine): void {
    this.epoch += 1;
    this.#advancedToMs = Math.floor(this.#time.nowMs);
    this.#member = this.#start(machine);
  }

  #advance(): void {
    const nowMs = Math.floor(this.#time.nowMs);
    this.#member.advance(nowMs - this.#advancedToMs);
    this.#advancedToMs = nowMs;
  }

  async #handle(request: MemberRequest): Promise<object> {
    const { pathname, searchParams } = new URL(request.path, request.server);
    const body: unknown = JSON.parse(String(request.body ?? "{}"));
    if (pathname === "/v1/renewals") return this.#renew(body);
    const [service = "", , id = "", drain] = pathname.split("/").slice(3).map(decodeURIComponent);
    if (request.method === "GET") {
      const { registry } = this.#member;
      const instances = registry.instances("default", service).map(instanceJson);
      return { revision: registry.service("default", service).revision, instances };
    }
    const incarnation = searchParams.has("incarnation") ? Number(searchParams.get("incarnation")) : null;
    const key = { namespace: "default", service, id };
    const command = commandOf(request, key, incarnation, drain === undefined ? body : { status: "draining" });
    const idempotencyKey = request.headers["idempotency-key"] ?? null;
    const result = await this.#member.submit(command, { timeoutMs: 1, idempotencyKey, by: null });
    if (!result.ok) throw new RollcallError(result.code, result.detail);
    if (result.kind !== "register" && result.kind !== "patch") return result;
    const { instance, revision } = result;
    return {
      instance: instanceJson(instance),
      revision,
      renewAfterMs: renewAfterMs(instance.declared.ttlMs, idle),
    };
  }

  async #renew(body: unknown): Promise<object> {
    const renewals = parseWith(schemas.renewals, body).renewals.map(
      ({ service, id, incarnation = null }) => ({
        key: { namespace: "default", service, id },
        incarnation,
        status: null,
      }),
    );
    const results = await this.#member.renew(renewals, 1);
    const ttlMs = Math.min(30_000, ...results.flatMap((result) => (result.ok ? [result.ttlMs] : [])));
    return { results, renewAfterMs: renewAfterMs(ttlMs, idle) };
  }
}

function commandOf(
  { method, headers }: MemberRequest,
  key: InstanceKey,
  incarnation: number | null,
  body: unknown,
): Command {
  const ifRevision = headers["if-match"] === undefined ? null : Number(JSON.parse(headers["if-match"]));
  if (method === "DELETE") return { kind: "deregister", ...key, incarnation };
  if (method !== "PUT") {
    const changes = schemas.toChanges(parseWith(schemas.instancePatch, body));
    return { kind: "patch", ...key, incarnation, ifRevision, changes };
  }
  const given = parseWith(schemas.instanceRegistration, body);
  const ifAbsent = headers["if-none-match"] === "*";
  return {
    kind: "register",
    ...key,
    declared: toDeclaration(given),
    session: given.session ?? null,
    ifAbsent,
    ifRevision,
  };
}
