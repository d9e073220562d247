/** Tells one client that a configuration has changed. The client then asks what it is now. */

import { KeyWatch } from "../keys/key-watch.ts";
import type { Logger } from "../../observability/logger.ts";
import type { Caller } from "../../serving/contract.ts";
import { configurationKeyName, type ConfigurationName } from "../../keyspace/configuration-keys.ts";
import type { GivenName } from "./configuration-fields.ts";
import { nextRequestId, payloadOf } from "./payload.ts";
import type { Followed, Subscriber } from "./subscription.ts";

export class ConfigurationChanges implements Followed {
  readonly #member: Caller;
  readonly #name: ConfigurationName;
  readonly #given: GivenName;
  readonly #logger: Logger;
  #watch: KeyWatch | null = null;
  messages = { requestId: "", notification: payloadOf("", {}) };

  constructor(member: Caller, name: ConfigurationName, given: GivenName, logger: Logger) {
    this.#member = member;
    this.#name = name;
    this.#given = given;
    this.#logger = logger;
  }

  subscribe(subscriber: Subscriber): void {
    const tell = (): void => {
      const requestId = nextRequestId();
      const fields = { headers: {}, requestId, ...this.#given, module: "config" };
      this.messages = { requestId, notification: payloadOf("ConfigChangeNotifyRequest", fields) };
      subscriber.push();
    };
    const range = { name: configurationKeyName(this.#name) };
    const from = this.#member.registry.revision + 1;
    const lost = (_: number, bug?: Error): void => {
      if (bug !== undefined)
        this.#logger.error({ err: bug }, "a configuration could not be followed: this is a bug in Rollcall");
      // It may have changed meanwhile.
      this.subscribe(subscriber);
      tell();
    };
    this.#watch = new KeyWatch(this.#member, range, from, { changed: tell, lost });
    this.#watch.start();
  }

  unsubscribe(): void {
    this.#watch?.close();
  }
}
