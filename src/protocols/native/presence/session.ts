/**
 * A presence connection of our API. When it breaks, its instances are suspect at once, and expire after their linger
 * time unless the client connects again.
 *
 * Proxies hold back a request body that stays open. Behind one, a client renews by itself and sends only its first
 * line, so only a lost connection is a break.
 */

import type { ServerResponse } from "node:http";
import type { Json } from "../../../api/types.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import {
  isRegistered,
  Presence,
  type PresentClient,
  type PresentInstance,
} from "../../../serving/writes/presence.ts";
import type { Subscription } from "../../../serving/contract.ts";
import { timeouts } from "../../../serving/limits.ts";

/** What the cluster knows about a connection, from its attachment. */
export interface Attachment {
  readonly connection: number;
  readonly instances: readonly PresentInstance[];
  readonly lingerMs: number;
  readonly renewedBy: "member" | "client";
}

export class PresenceSession implements PresentClient {
  readonly silenceMsMax: number;
  readonly checkEveryMs: number;
  readonly #subscription: Subscription;
  readonly #response: ServerResponse;
  readonly #attachment: Attachment;
  readonly #presence: Presence;
  /** The instances that are still registered. */
  #instances: readonly PresentInstance[];

  constructor(subscription: Subscription, response: ServerResponse, attachment: Attachment) {
    const limits = subscription.caller.core.limits.presence;
    const isRenewedHere = attachment.renewedBy === "member";
    this.silenceMsMax = isRenewedHere ? limits.silenceMsMax : Number.POSITIVE_INFINITY;
    this.checkEveryMs = isRenewedHere ? limits.checkEveryMs : limits.aliveEveryMs;
    this.#subscription = subscription;
    this.#response = response;
    this.#attachment = attachment;
    this.#instances = attachment.instances;
    this.#presence = new Presence(subscription, this);
    subscription.allowMove();
  }

  /**
   * Listens to the client until it is gone. Responds to each line, so that the client knows that this member is there.
   */
  async follow(lines: AsyncIterable<string>): Promise<void> {
    if (this.#attachment.renewedBy === "client") return;
    const { core, request, name } = this.#subscription.caller;
    try {
      for await (const _line of lines) {
        if (this.#presence.isOver) return;
        core.requests.add(request.address, name);
        this.#presence.heard();
        this.#sendAlive();
      }
      this.#presence.broke("the client ended the connection");
    } catch (error) {
      this.#presence.broke(error instanceof RollcallError ? error.message : "the connection broke");
    }
  }

  instances(): readonly PresentInstance[] {
    return this.#attachment.renewedBy === "member" ? this.#instances : [];
  }

  attached(): readonly PresentInstance[] {
    return this.#instances;
  }

  checked(): void {
    if (this.#attachment.renewedBy === "client") this.#sendAlive();
  }

  lost(instance: PresentInstance, code: "not_registered" | "superseded"): void {
    const { namespace, service, id } = instance;
    this.#send({ type: "lost", namespace, service, id, code });
    this.#instances = this.#instances.filter((one) => one !== instance);
    if (this.#instances.length === 0) this.#presence.broke("no instance is left");
  }

  disconnect(_reason: string, isGone: boolean): void {
    if (!isGone) this.#send({ type: "goaway" });
    this.#response.end();
  }

  async leave(): Promise<number> {
    const { connection, lingerMs } = this.#attachment;
    const instances = this.#instances;
    if (instances.length === 0) return 0;
    const command = { kind: "presence", change: "break", instances, connection, lingerMs } as const;
    await this.#subscription.caller.core.own.attempt(command, { timeoutMs: timeouts.writeMsMax });
    // A client that ends in good order deregisters first.
    return instances.filter((one) => isRegistered(this.#subscription, one)).length;
  }

  /** Not to a client that does not read: the lines would pile up. */
  #sendAlive(): void {
    if (!this.#response.writableNeedDrain) this.#send({ type: "alive" });
  }

  #send(line: Json<"presenceLine">): void {
    this.#response.write(`${JSON.stringify(line)}\n`);
  }
}
