/**
 * The certificates, keys and tokens of a member. Their files are read again when they change, so that neither
 * a new certificate nor a withdrawn token needs a restart.
 */

import { readFile } from "node:fs/promises";
import type { Config } from "../base/config/options.ts";
import { readPeerSecrets, readTls, readTokensFile } from "../base/config/read-file.ts";
import type { Doubt } from "../base/config/read-tokens.ts";
import { ConfigError } from "../base/config/start-error.ts";
import type { AccessToken } from "../base/lib/access-token.ts";
import type { IssuerSettings } from "../base/lib/issuer.ts";
import type { PeerSecrets } from "../base/lib/peer-secrets.ts";
import type { TlsCredentials } from "../base/lib/tls-credentials.ts";
import type { Logger } from "../base/observability/logger.ts";

export interface Credentials {
  /** Null: everybody may do everything. */
  readonly tokens: readonly AccessToken[] | null;
  readonly issuers: readonly IssuerSettings[];
  /** For the client port; null for plain HTTP. */
  readonly tls: TlsCredentials | null;
  /** For the peer port; null for plain HTTP. */
  readonly peerTls: TlsCredentials | null;
}

export interface Access extends Credentials {
  readonly secrets: PeerSecrets | null;
}

/** What a start reads. Throws a ConfigError when a file cannot be used. */
export function readAccess(config: Config, logger: Logger): Access {
  const secrets = config.peerSecretFile === null ? null : readPeerSecrets(config.peerSecretFile);
  return { secrets, ...readCredentials(config, logger) };
}

/** Throws a ConfigError when a file cannot be used. */
export function readCredentials(config: Config, logger: Logger): Credentials {
  const { authTokensFile } = config;
  const doubt: Doubt = (text, kind) => {
    if (kind === undefined) throw new ConfigError([`The token file ${text}`]);
    logger.warn({ doubt: text }, "the token file may have a mistake");
  };
  return {
    ...(authTokensFile === null ? { tokens: null, issuers: [] } : readTokensFile(authTokensFile, doubt)),
    tls: readTls(config.tlsCertFile, config.tlsKeyFile, config.tlsCaFile),
    peerTls: readTls(config.peerTlsCertFile, config.peerTlsKeyFile, config.peerTlsCaFile),
  };
}

export class CredentialFiles {
  readonly #config: Config;
  readonly #logger: Logger;
  readonly #onChange: (credentials: Credentials) => void;
  /** The files as they were last read. */
  #content: string | null = null;
  #checking: Promise<void> | null = null;

  constructor(config: Config, logger: Logger, onChange: (credentials: Credentials) => void) {
    this.#config = config;
    this.#logger = logger;
    this.#onChange = onChange;
    void this.check();
  }

  /**
   * Reads the files, and calls `onChange` if they have changed since the last call. Files that cannot be used
   * are reported once, and what was read before stays. One call at a time: the disk may hang.
   */
  check(): Promise<void> {
    this.#checking ??= this.#check().finally(() => (this.#checking = null));
    return this.#checking;
  }

  async #check(): Promise<void> {
    const { authTokensFile, tlsCertFile, tlsKeyFile, tlsCaFile } = this.#config;
    const { peerTlsCertFile, peerTlsKeyFile, peerTlsCaFile } = this.#config;
    const ofClients = [authTokensFile, tlsCertFile, tlsKeyFile, tlsCaFile];
    const contents: string[] = [];
    for (const file of [...ofClients, peerTlsCertFile, peerTlsKeyFile, peerTlsCaFile])
      contents.push(file === null ? "" : await readFile(file, "utf8").catch((error: Error) => error.message));
    const content = JSON.stringify(contents);
    const before = this.#content;
    this.#content = content;
    if (before === null || before === content) return;
    try {
      this.#onChange(readCredentials(this.#config, this.#logger));
      this.#logger.info({}, "certificates and tokens reloaded");
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#logger.error(
        { reason: error.message },
        "new certificates or tokens cannot be used: the old ones stay in use",
      );
    }
  }
}
