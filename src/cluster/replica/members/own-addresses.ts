/**
 * Keeps this member's addresses in the membership up to date: a member that was started with other URLs
 * proposes the change itself, until it is committed.
 *
 * Each member proposes only its own addresses, and only as the incarnation that the membership names: a
 * member that was replaced stays silent.
 */

import { memberOf } from "../../raft/membership.ts";
import type { RaftDriver } from "../driver/raft-driver.ts";
import type { ReplicaOptions } from "../settings.ts";
import type { Admin } from "./admin.ts";

export class OwnAddresses {
  readonly #options: ReplicaOptions;
  readonly #driver: RaftDriver;
  readonly #admin: Admin;
  #isWaiting = false;

  constructor(options: ReplicaOptions, driver: RaftDriver, admin: Admin) {
    this.#options = options;
    this.#driver = driver;
    this.#admin = admin;
  }

  /** Proposes the addresses if the membership has others. Once a tick. */
  tick(): void {
    const { self, ports, settings, observer } = this.#options;
    if (this.#isWaiting || this.#driver.core.leader === null || !this.#hasMoved()) return;
    this.#isWaiting = true;
    this.#admin.changeMembership({ kind: "readdress", ...self }, settings.announceTimeoutMs, (error) => {
      if (error === null) observer.addressesChanged(self);
      ports.scheduler.after(settings.announceRetryMs, () => (this.#isWaiting = false));
    });
  }

  #hasMoved(): boolean {
    const { id, incarnation, peerUrl, clientUrl } = this.#options.self;
    const listed = memberOf(this.#driver.core.membership, id);
    if (listed?.incarnation !== incarnation) return false;
    return listed.peerUrl !== peerUrl || listed.clientUrl !== clientUrl;
  }
}
