/** One configuration that a gRPC client listens to. After a push, the client reports the MD5 that it has. */

import {
  ConfigurationListeners,
  shortCopy,
  type Listener,
  type Program,
} from "../../../serving/clients/configuration-listeners.ts";
import type { Caller, Core } from "../../../serving/contract.ts";
import type { Following } from "../../../serving/follow/selection.ts";
import { configurationKeyName, type ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { selectKeys } from "../../common/keys/key-selection.ts";
import { hasChanged } from "../configurations/configurations.ts";

/**
 * The pauses before further pushes to a client that has not reported the present MD5. Python's client reports it only
 * after another push. Go's client acknowledges and forgets a push that comes while it reads another configuration.
 */
const remindersMs = [1_000, 4_000, 15_000];

export class ListenedConfiguration {
  readonly push: () => void;
  readonly #core: Core;
  readonly #name: ConfigurationName;
  readonly #listener: Listener;
  readonly #following: Following;
  #reminder: NodeJS.Timeout | undefined;

  constructor(caller: Caller, name: ConfigurationName, program: Program, push: () => void) {
    const subject = configurationKeyName(name);
    const { address } = caller.request;
    this.#core = caller.core;
    this.#name = name;
    this.push = push;
    // Java's client forgets no push. With 3,000 listeners, early reminders doubled the pushes of a change.
    const skipped = program.client.startsWith("Nacos-Java-Client:") ? remindersMs.length - 1 : 0;
    this.#following = caller.follow(selectKeys({ name: subject }), { changed: () => this.#notify(skipped) });
    this.#listener = { subject, address, token: caller.name, ...program, md5: "", reportedAtMs: 0 };
    this.#core.shared(ConfigurationListeners).add(this.#listener);
    this.#remind(0);
  }

  /**
   * Records the client's MD5, and returns whether the client must read the configuration now. A starting member would
   * delay that read, so it sends a reminder instead.
   */
  report({ view, member }: Caller, md5: string): boolean {
    this.#listener.md5 = shortCopy(md5);
    this.#listener.reportedAtMs = performance.now();
    if (!hasChanged(view, this.#name, md5)) this.#stopReminding();
    else if (member.delaysReads()) this.#remind(0);
    else return true;
    return false;
  }

  /** Whether the client has yet to report the present MD5, and is still being reminded. */
  get isAwaited(): boolean {
    return this.#reminder !== undefined;
  }

  close(): void {
    this.#stopReminding();
    this.#following.close();
    this.#core.shared(ConfigurationListeners).delete(this.#listener);
  }

  #notify(reminded: number): void {
    this.#remind(reminded);
    this.push();
  }

  #remind(reminded: number): void {
    this.#stopReminding();
    if (reminded < remindersMs.length)
      this.#reminder = setTimeout(() => this.#notify(reminded + 1), remindersMs[reminded]);
  }

  #stopReminding(): void {
    clearTimeout(this.#reminder);
    this.#reminder = undefined;
  }
}
