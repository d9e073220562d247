/**
 * An address that one gRPC connection provides in a service. Other connections may provide it too: `shared-address.ts`
 * has the states of the instance. These are the states of this connection:
 *
 * ```
 *               provide                      the instance needs a takeover
 *   paused ─────────────────▶ providing ─────────────────────────────────▶ restoring
 *          ◀─────────────────           ◀─────────────────────────────────
 *           withdraw, abandon                the registration has ended
 * ```
 *
 * `provide` and `withdraw` pause first and wait for a restoration, so that it cannot overtake their own write.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Declaration, Instance, InstanceKey } from "../../../state/registry/model.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { Departure, PresentInstance } from "../../../serving/writes/presence.ts";
import type { ProvidedAddresses } from "./provided-addresses.ts";
import { deregister, isOfConnection, register } from "../naming/registrations.ts";
import { announceLeaving, handOverMs, markedAsShared, needsTakeOver, sharingOf } from "./shared-address.ts";

/** How long an instance outlasts its connection, so that the leader sees whether many broke together. */
const breakMs = 250;

export class ProvidedAddress {
  readonly key: InstanceKey;
  readonly #all: ProvidedAddresses;
  /** The connection's session. */
  readonly #session: string;
  /** Null while paused. */
  #declared: Declaration | null = null;
  /** Registers again, so that the instance still counts for the connection's token. */
  #restorer: Caller;
  /** The registration that is under way while restoring. It never rejects. */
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
    const handsOver =
      sharingOf(present) !== "alone" && (await announceLeaving(caller, this.key, incarnation));
    const which = { incarnation, ...(departure !== null && { isDisconnect: true as const }) };
    if (departure === "broken")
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
    const isNeeded = (present: Instance | null): boolean =>
      this.#declared !== null && needsTakeOver(present, this.#session);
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
        (present.session !== session || sharingOf(present) !== "alone");
      return { declared: updated(isShared ? markedAsShared(declared) : declared), session };
    });
  }

  /** Whether no connection provides the instance any more, and only a hold keeps it. */
  #isDeserted(present: Instance): boolean {
    const { view, member } = this.#all.writer;
    const isOverdue = (view.deadline(this.key) ?? Infinity) <= member.clusterNow() + breakMs;
    return isOverdue && sharingOf(present) === "alone";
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
