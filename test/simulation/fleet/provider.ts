/** A program that registers once and then shows signs of life, at the pace of a real client of its kind. */

import type { Command } from "../../../src/state/machine/commands.ts";
import type { MachineView } from "../../../src/state/machine/view.ts";
import { connectionSession, statusOf, type InstanceKey } from "../../../src/state/registry/model.ts";
import { bytes, put, transaction } from "../../state/keyspace/keys.ts";
import { register } from "../../support/values/commands.ts";
import type { Random } from "../random.ts";
import type { Simulation } from "../simulation.ts";
import type { SimMember } from "../world/member.ts";

export const kinds = {
  etcd: { by: "key", ttlMs: 10_000, everyMs: 3_300 },
  zookeeper: { by: "key", ttlMs: 30_000, everyMs: 10_000 },
  eureka: { by: "lease", ttlMs: 90_000, everyMs: 30_000 },
  consul: { by: "check", ttlMs: 30_000, everyMs: 20_000 },
  nacos: { by: "connection", ttlMs: 30_000, everyMs: 5_000 },
} as const;

export type Kind = (typeof kinds)[keyof typeof kinds];

export interface Place {
  readonly kind: Kind;
  readonly namespace: string;
  readonly service: string;
  readonly host: string;
  readonly port: number;
}

const timeoutMs = 5_000;
const backoffMsMax = 20_000;

export class Provider {
  readonly key: InstanceKey;
  readonly kind: Kind;
  readonly host: string;
  isCutOff = false;
  /** When it would leave a healthy cluster without holds. Null while it lives. */
  dueMs: number | null = null;
  /** Set by a day that allows a dead provider another time than the fleet's. */
  leavesByMs: number | null = null;
  readonly port: number;
  readonly #world: Simulation;
  readonly #random: Random;
  member: SimMember;
  /** The only member that it knows. */
  pinnedTo: SimMember | null = null;
  #heardMs = 0;
  #failures = 0;

  constructor(world: Simulation, random: Random, { kind, namespace, service, host, port }: Place) {
    this.key = { namespace, service, id: `${host}:${port}` };
    this.kind = kind;
    this.host = host;
    this.port = port;
    this.#world = world;
    this.#random = random;
    this.member = random.pick(world.members());
  }

  start(): void {
    const [first, second] = this.#registration();
    this.#send(first!, () => second && this.#send(second, () => {}));
    this.#world.time.plan(this.#random.between(500, this.kind.everyMs), () => this.#renew());
  }

  /** A killed process closes its connection. A machine without power does not. */
  die({ closes }: { closes: boolean }): void {
    const isNoticed = closes && this.kind.by === "connection";
    this.dueMs = isNoticed ? this.#world.time.nowMs : this.#heardMs + this.kind.ttlMs;
    if (isNoticed) this.breakConnection();
  }

  /** Does what its member does then. */
  breakConnection(afterMs = 250): void {
    if (this.kind.by !== "connection") return;
    const command = {
      kind: "deregister",
      ...this.key,
      incarnation: null,
      isDisconnect: true,
      afterMs,
    } as const;
    const { process, replica } = this.member;
    process?.run(() =>
      replica?.writes.submit(command, { timeoutMs, idempotencyKey: null, by: null }, () => {}),
    );
  }

  reconnect(): void {
    this.#send(this.#renewal(), () => {});
  }

  /** Removes its key with the lease, and creates both again. Time passes meanwhile, without the fleet's checks. */
  registerAgain(): void {
    const removal: Command = { kind: "revokeLease", id: this.#keyName };
    for (const command of [removal, ...this.#registration()]) {
      this.#send(command, () => {});
      this.#world.time.runFor(30);
    }
  }

  /** Takes a lock with the lease that announces it. Returns the name of the lock's key. */
  lock(): string {
    const name = `${this.#keyName}/lock`;
    this.#send(transaction([put(name, "", { lease: this.#keyName })]), () => {});
    return name;
  }

  /** Whether consumers of every protocol get it. */
  isListed(registry: MachineView): boolean {
    const instance = registry.instance(this.key);
    if (instance === null || statusOf(instance) !== "up") return false;
    return this.kind.by !== "key" || registry.key(this.#keyName) !== null;
  }

  get #keyName(): string {
    return `etcd/${this.key.service}/${this.key.id}`;
  }

  #registration(): readonly Command[] {
    const { by, ttlMs } = this.kind;
    const plain = { ...register(this.key.id, { host: this.host, port: this.port, ttlMs }), ...this.key };
    if (by === "lease") return [plain];
    if (by === "connection") return [{ ...plain, session: connectionSession + this.key.id }];
    if (by === "check") {
      const definition = {
        kind: "ttl",
        id: "t",
        name: "",
        notes: "",
        ttlMs,
        deregisterAfterMs: 60_000,
      } as const;
      const checks = [{ definition, initial: { status: "passing", output: "" } }] as const;
      return [{ ...plain, monitoring: { checks, hasLease: false, node: null } }];
    }
    const id = this.#keyName;
    return [
      { kind: "grantLease", id, ttlMs, atEnd: "delete", data: bytes("") },
      transaction([put(id, "", { lease: id, instance: { ...this.key, declared: plain.declared } })]),
    ];
  }

  #renewal(): Command {
    const named = { ...this.key, incarnation: null };
    if (this.kind.by === "key") return { kind: "renewLease", id: this.#keyName };
    if (this.kind.by !== "check") return { kind: "renewOne", ...named, status: null };
    return {
      kind: "reportChecks",
      reports: [{ ...named, check: "t", outcome: "passing", output: "" }],
      voters: [],
    };
  }

  /** After a failure it tries the next member. Only a TTL check waits for its next turn, at any member. */
  #renew(): void {
    if (this.dueMs !== null) return;
    const { time } = this.#world;
    const members = this.#world.members();
    const { by, everyMs } = this.kind;
    const nextTurnMs = time.nowMs + everyMs;
    this.#send(this.#renewal(), (ok) => {
      this.#failures = ok ? 0 : this.#failures + 1;
      if (!ok) this.member = members[(members.indexOf(this.member) + 1) % members.length]!;
      else if (by === "check") this.member = this.#random.pick(members);
      const backoffMs = Math.min(600 * 1.6 ** this.#failures, backoffMsMax);
      time.plan(ok || by === "check" ? Math.max(0, nextTurnMs - time.nowMs) : backoffMs, () => this.#renew());
    });
  }

  #send(command: Command, done: (ok: boolean) => void): void {
    if (this.isCutOff) return done(false);
    const member = (this.member = this.pinnedTo ?? this.member);
    this.#heardMs = this.#world.time.nowMs;
    this.#world.gateway.call<boolean>(
      this.key.id,
      command.kind,
      member,
      timeoutMs,
      (answer) =>
        member.replica!.writes.submit(command, { timeoutMs, idempotencyKey: null, by: null }, ({ kind }) =>
          answer(kind === "result"),
        ),
      (end) => done(end.kind === "answer" && end.answer),
    );
  }
}
