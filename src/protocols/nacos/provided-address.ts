/**
 * An address that one gRPC connection provides in a service.
 *
 * Several connections may provide the same address, at different members: each worker of a pre-forking server
 * registers it. The address is listed while any of them is open. The last one to register owns the instance, and marks
 * it as shared. Before the owner removes a shared instance, it announces that, and another connection takes over.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { isCopy } from "../../base/lib/link-marks.ts";
import { isInForce } from "../../state/common/versions.ts";
import { keyText } from "../../state/registry/data/registration.ts";
import type { RegistryEvent } from "../../state/machine/commands.ts";
import type { Declaration, Instance, InstanceKey } from "../../state/registry/model.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { selectServices } from "../../serving/follow/selection.ts";
import type { Departure, PresentInstance } from "../../serving/presence.ts";
import { factOf, facts } from "./instances.ts";
import { deregister, isOfConnection, register } from "./registrations.ts";

/** How long the owner of a shared instance waits for another connection to take over. */
const handOverMs = 1_000;

/** How long an instance outlasts its connection, so that the leader sees whether many broke together. */
const breakMs = 250;

/** The values of the fact `shared`. */
const [shared, leaving] = ["true", "leaving"];

/** The addresses of all connections at one member, so that a change of an instance finds its providers. */
export class ProvidedAddresses {
  readonly writer: Caller;
  readonly #byKey = new Map<string, readonly ProvidedAddress[]>();

  constructor(core: Core) {
    this.writer = core.own;
    this.writer.follow(selectServices(), {
      changed: (_, events) => events.forEach((event) => this.#restore(event)),
    });
  }

  add(address: ProvidedAddress): void {
    const key = keyText(address.key);
    this.#byKey.set(key, [...(this.#byKey.get(key) ?? []), address]);
  }

  delete(address: ProvidedAddress): void {
    const key = keyText(address.key);
    const others = this.#byKey.get(key)?.filter((one) => one !== address) ?? [];
    if (others.length > 0) this.#byKey.set(key, others);
    else this.#byKey.delete(key);
  }

  #restore(event: RegistryEvent): void {
    if (event.type !== "put" && event.type !== "delete") return;
    for (const address of this.#byKey.get(keyText(event.type === "put" ? event.instance : event)) ?? [])
      address.restore();
  }
}

export class ProvidedAddress {
  readonly key: InstanceKey;
  readonly #all: ProvidedAddresses;
  /** The connection's session. */
  readonly #session: string;
  /** Null unless the connection provides the address. */
  #declared: Declaration | null = null;
  /** Registers again, so that the instance still counts for the connection's token. */
  #restorer: Caller;
  /** The registration that `restore` has under way. It never rejects. */
  #restoring: Promise<unknown> | null = null;

  constructor(all: ProvidedAddresses, key: InstanceKey, session: string) {
    this.#all = all;
    this.key = key;
    this.#session = session;
    this.#restorer = all.writer;
  }

  /** The registration to renew, whichever connection owns the instance. Null if the address was withdrawn. */
  get renewed(): PresentInstance | null {
    if (this.#declared === null) return null;
    const present = this.#present;
    // No registration has the incarnation 0, so its renewal reports the loss.
    return present !== null && isOfConnection(present) ? present : { ...this.key, incarnation: 0 };
  }

  get #present(): Instance | null {
    return this.#all.writer.view.instance(this.key);
  }

  /** Calls of `provide` and `withdraw` must not overlap. */
  async provide(caller: Caller, declared: Declaration): Promise<void> {
    // A client repeats a request that took too long. In a reconnect of thousands, these writes would delay all others.
    if (this.#isProvidedAs(caller, declared)) return;
    const before = this.#declared;
    await this.#pause();
    try {
      await this.#register(caller, declared, () => true);
      this.#restorer = caller.lasting;
      this.#resume(declared);
    } catch (error) {
      if (before !== null) this.#resume(before);
      throw error;
    }
  }

  #isProvidedAs({ name }: Caller, declared: Declaration): boolean {
    const isOwn = this.#present?.session === this.#session && name === this.#restorer.name;
    return isOwn && isDeepStrictEqual(declared, this.#declared);
  }

  /** `departure`: null if the client asks for it. If this fails, the instance is no longer renewed, and expires. */
  async withdraw(caller: Caller, departure: Departure | null): Promise<void> {
    await this.#pause();
    const present = this.#present;
    if (present?.session !== this.#session) return;
    const { incarnation } = present;
    const changes = { metadata: [[facts.shared, leaving]] } as const;
    const notice = { kind: "patch", ...this.key, changes, incarnation, ifRevision: null } as const;
    const handsOver =
      factOf(present.declared, facts.shared) !== undefined && (await caller.attempt(notice)).ok;
    const which = { incarnation, ...(departure !== null && { isDisconnect: true as const }) };
    if (departure === "broken" && isInForce("holds", caller.view))
      return deregister(caller, this.key, { ...which, afterMs: handsOver ? handOverMs : breakMs });
    if (handsOver) await sleep(handOverMs);
    await deregister(caller, this.key, which);
  }

  /** Leaves the instance to its lease, for a client that moves to another member. */
  abandon(): void {
    this.#declared = null;
    this.#all.delete(this);
  }

  /** Registers again if the address is missing or about to leave. After a failure, the next renewal calls it again. */
  restore(): void {
    const declared = this.#declared;
    const isNeeded = (present: Instance | null): boolean => this.#needsRegistration(present);
    if (declared === null || this.#restoring !== null || !isNeeded(this.#present)) return;
    // `#restoring` must be set before the registration begins.
    this.#restoring = Promise.resolve()
      .then(() => this.#register(this.#restorer, declared, isNeeded))
      .finally(() => (this.#restoring = null))
      // It may have changed again meanwhile.
      .then(
        () => this.restore(),
        () => {},
      );
  }

  #needsRegistration(present: Instance | null): boolean {
    if (this.#declared === null) return false;
    if (present === null || isCopy(present.declared.metadata)) return true;
    if (present.session === this.#session) return false;
    // Another protocol keeps the instance for as long as it renews it.
    return isOfConnection(present) ? factOf(present.declared, facts.shared) !== shared : present.suspect;
  }

  async #register(
    caller: Caller,
    declared: Declaration,
    isNeeded: (present: Instance | null) => boolean,
  ): Promise<void> {
    const session = this.#session;
    await register(caller, this.key, (present, updated) => {
      if (!isNeeded(present)) return null;
      const isShared =
        present !== null &&
        isOfConnection(present) &&
        !this.#isDeserted(present) &&
        (present.session !== session || factOf(present.declared, facts.shared) !== undefined);
      const metadata = isShared ? [...declared.metadata, [facts.shared, shared] as const] : declared.metadata;
      return { declared: updated({ ...declared, metadata }), session };
    });
  }

  /** Whether no connection provides the instance any more, and only a hold keeps it. */
  #isDeserted({ declared }: Instance): boolean {
    const { view, member } = this.#all.writer;
    const isOverdue = (view.deadline(this.key) ?? Infinity) <= member.clusterNow() + breakMs;
    return isOverdue && factOf(declared, facts.shared) === undefined;
  }

  async #pause(): Promise<void> {
    this.abandon();
    await this.#restoring;
  }

  #resume(declared: Declaration): void {
    this.#declared = declared;
    this.#all.add(this);
    this.restore();
  }
}
