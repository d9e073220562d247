/**
 * An address that one gRPC connection provides in a service.
 *
 * Several connections may provide the same address, at different members: each worker of a pre-forking server
 * registers it. The address is listed while any of them is open. The last one to register owns the instance, and marks
 * it as shared. Before the owner removes a shared instance, it announces that, and another connection takes over.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { joinNames } from "../../lib/names.ts";
import type { RegistryEvent } from "../../machine/commands.ts";
import type { Declaration, Instance, InstanceKey } from "../../registry/model.ts";
import type { RegistryMember } from "../../replica/registry-member.ts";
import { ownWriter, type Writer } from "./change-keys.ts";
import { factOf, facts } from "./instances.ts";
import { deregister, isOfConnection, register } from "./registrations.ts";

/** How long the owner of a shared instance waits for another connection to take over. */
const handOverMs = 1_000;

/** The values of the fact `shared`. */
const [shared, leaving] = ["true", "leaving"];

/** The addresses of all connections at one member, so that a change of an instance finds its providers. */
export class ProvidedAddresses {
  readonly member: RegistryMember;
  readonly #byKey = new Map<string, readonly ProvidedAddress[]>();

  constructor(member: RegistryMember) {
    this.member = member;
    member.onEvents((events) => {
      if (this.#byKey.size > 0) for (const event of events) this.#tell(event);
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

  #tell(event: RegistryEvent): void {
    if (event.type !== "put" && event.type !== "delete") return;
    for (const address of this.#byKey.get(keyText(event.type === "put" ? event.instance : event)) ?? [])
      address.restore();
  }
}

function keyText({ namespace, service, id }: InstanceKey): string {
  return joinNames(namespace, service, id);
}

export class ProvidedAddress {
  readonly key: InstanceKey;
  readonly #all: ProvidedAddresses;
  /** Of the connection. */
  readonly #session: string;
  /** Null unless the connection provides the address. */
  #declared: Declaration | null = null;
  #incarnation = 0;
  /** The registration that `restore` has under way. It never rejects. */
  #restoring: Promise<unknown> | null = null;

  constructor(all: ProvidedAddresses, key: InstanceKey, session: string) {
    this.#all = all;
    this.key = key;
    this.#session = session;
  }

  /** The registration to renew: that of whichever connection owns the instance. */
  get incarnation(): number {
    const present = this.#present;
    return present !== null && isOfConnection(present) ? present.incarnation : this.#incarnation;
  }

  get #present(): Instance | null {
    return this.#all.member.registry.instance(this.key);
  }

  /** Calls of `provide` and `withdraw` must not overlap. */
  async provide(writer: Writer, declared: Declaration): Promise<void> {
    const before = this.#declared;
    await this.#pause();
    try {
      await this.#register(writer, declared, () => true);
      this.#resume(declared);
    } catch (error) {
      if (before !== null) this.#resume(before);
      throw error;
    }
  }

  /** If this fails, the instance is no longer renewed, and expires. */
  async withdraw(writer: Writer, isDisconnect: boolean): Promise<void> {
    await this.#pause();
    const present = this.#present;
    if (present?.session !== this.#session) return;
    const { incarnation } = present;
    if (factOf(present.declared, facts.shared) !== undefined) {
      const changes = { metadata: [[facts.shared, leaving]] } as const;
      const notice = { kind: "patch", ...this.key, changes, incarnation, ifRevision: null } as const;
      if ((await writer.member.submit(notice, writer.options)).ok) await sleep(handOverMs);
    }
    await deregister(writer, this.key, { incarnation, ...(isDisconnect && { isDisconnect }) });
  }

  /** Leaves the instance to its lease, for a client that moves to another member. */
  abandon(): void {
    this.#declared = null;
    this.#all.delete(this);
  }

  /** Registers again if the address is missing or about to leave. After a failure, the next renewal calls it again. */
  restore(): void {
    const declared = this.#declared;
    if (declared === null || this.#restoring !== null) return;
    // The member may still be applying entries.
    this.#restoring = Promise.resolve()
      .then(() =>
        this.#register(ownWriter(this.#all.member), declared, (present) => this.#needsRegistration(present)),
      )
      .catch(() => {})
      .finally(() => (this.#restoring = null));
  }

  #needsRegistration(present: Instance | null): boolean {
    if (this.#declared === null) return false;
    if (present === null) return true;
    if (present.session === this.#session) return false;
    // Another protocol keeps the instance for as long as it renews it.
    return isOfConnection(present) ? factOf(present.declared, facts.shared) !== shared : present.suspect;
  }

  async #register(
    writer: Writer,
    declared: Declaration,
    isNeeded: (present: Instance | null) => boolean,
  ): Promise<void> {
    const session = this.#session;
    const instance = await register(writer, this.key, (present, updated) => {
      if (!isNeeded(present)) return null;
      const isShared =
        present !== null &&
        isOfConnection(present) &&
        (present.session !== session || factOf(present.declared, facts.shared) !== undefined);
      const metadata = isShared ? [...declared.metadata, [facts.shared, shared] as const] : declared.metadata;
      return { declared: updated({ ...declared, metadata }), session };
    });
    this.#incarnation = instance?.incarnation ?? this.#incarnation;
  }

  async #pause(): Promise<void> {
    this.abandon();
    await this.#restoring;
  }

  #resume(declared: Declaration): void {
    this.#declared = declared;
    this.#all.add(this);
  }
}
