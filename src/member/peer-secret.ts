/** Rotates the members' shared secret without a restart: reads its file again, and names the members that lag behind. */

import { readFile, stat } from "node:fs/promises";
import { previousSecretCheck } from "../api/diagnosis/member.ts";
import type { ReadinessCheck } from "../api/types.ts";
import { peerSecretsIn } from "../base/config/read-file.ts";
import { ConfigError } from "../base/config/start-error.ts";
import type { PeerSecrets } from "../base/lib/peer-secrets.ts";
import type { Logger } from "../base/observability/logger.ts";
import type { Member } from "../cluster/raft/types.ts";
import type { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";

export class PeerSecret {
  readonly #path: string;
  readonly #network: HttpPeerNetwork;
  readonly #logger: Logger;
  readonly #onChange: () => void;
  #secrets: PeerSecrets;
  #text: string | null = null;
  /** The last one that was logged. */
  #refusal: string | null = null;
  #reading: Promise<void> | null = null;

  constructor(
    path: string,
    secrets: PeerSecrets,
    network: HttpPeerNetwork,
    logger: Logger,
    onChange: () => void,
  ) {
    this.#path = path;
    this.#secrets = secrets;
    this.#network = network;
    this.#logger = logger;
    this.#onChange = onChange;
    network.authenticator.set(secrets);
  }

  /** One call at a time: the disk may hang. */
  reload(): Promise<void> {
    this.#reading ??= this.#reload().finally(() => (this.#reading = null));
    return this.#reading;
  }

  async #reload(): Promise<void> {
    // The secret may have come through a pipe, or from a file that was deleted after the start.
    const text = await stat(this.#path)
      .then((found) => (found.isFile() ? readFile(this.#path, "utf8") : null))
      .catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? null : error));
    if (text instanceof Error) return this.#refuse(text.message);
    this.#refusal = null;
    if (text === null || text === this.#text) return;
    this.#text = text;
    try {
      const secrets = peerSecretsIn(text, this.#path);
      if (JSON.stringify(secrets) === JSON.stringify(this.#secrets)) return;
      this.#secrets = secrets;
      this.#network.authenticator.set(secrets);
      this.#onChange();
      this.#logger.info({}, "peer secret reloaded");
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#refuse(error.message);
    }
  }

  #refuse(reason: string): void {
    if (reason !== this.#refusal)
      this.#logger.error({ reason }, "new peer secret cannot be used: the old one stays in use");
    this.#refusal = reason;
  }

  checks(others: readonly Member[]): readonly ReadinessCheck[] {
    if (this.#secrets.previous === null) return [];
    const { authenticator } = this.#network;
    return others.filter(({ id }) => !authenticator.hasMoved(id)).map(({ id }) => previousSecretCheck(id));
  }
}
