/**
 * Finds out whether this member could start again. It runs on what it read at its start, so a file that has broken since
 * would show only at the next one, which may be that of all members.
 */

import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import { foundingCheck, startFailsCheck } from "../api/diagnosis/member.ts";
import type { ReadinessCheck } from "../api/types.ts";
import type { Config } from "../base/config/options.ts";
import { readPeerSecrets, readTls, readTokensFile } from "../base/config/read-file.ts";
import { ConfigError } from "../base/config/start-error.ts";
import type { Logger } from "../base/observability/logger.ts";
import { quorumSize } from "../cluster/raft/quorum.ts";
import type { Membership } from "../cluster/raft/types.ts";

/** The config file of a member. `read` merges it with the flags and variables of the start, or throws a ConfigError. */
export interface OptionsFile {
  readonly path: string;
  readonly read: () => Config;
}

export class NextStart {
  readonly #id: string;
  readonly #started: Config;
  readonly #optionsFile: OptionsFile | null;
  readonly #logger: Logger;
  /** The options as they last loaded. */
  #config: Config;
  /** The state of the files when they were last loaded. */
  #loaded: string | null = null;
  #reasons: readonly string[] = [];
  #checking: Promise<void> | null = null;

  constructor(config: Config & { readonly id: string }, optionsFile: OptionsFile | null, logger: Logger) {
    this.#id = config.id;
    this.#started = config;
    this.#config = config;
    this.#optionsFile = optionsFile;
    this.#logger = logger;
  }

  /** Loads the files if they have changed. One call at a time: the disk may hang. */
  check(): Promise<void> {
    this.#checking ??= this.#check().finally(() => (this.#checking = null));
    return this.#checking;
  }

  checks({ voters, members }: Membership): readonly ReadinessCheck[] {
    const listed = this.#config.members.map(({ id }) => id);
    // If a majority has to lose its folders first, the old cluster is lost anyway.
    const wouldFound =
      listed[0] === this.#id &&
      listed.length < quorumSize(voters.length) &&
      listed.every((id) => members.some((member) => member.id === id));
    return [
      ...this.#reasons.map((reason) => startFailsCheck(this.#id, reason)),
      ...(wouldFound ? [foundingCheck(this.#id, listed)] : []),
    ];
  }

  async #check(): Promise<void> {
    let states = await this.#statesOfFiles();
    if (JSON.stringify([...states]) === this.#loaded) return;
    const ofOptions = this.#loadOptions(states);
    // The new options may name other files.
    states = new Map([...(await this.#statesOfFiles()), ...states]);
    this.#loaded = JSON.stringify([...states]);
    const reasons = [...new Set([...ofOptions, ...this.#loadCredentials(states)])];
    if (reasons.length === 0 && this.#reasons.length > 0)
      this.#logger.info({}, "the next start will work again");
    this.#reasons = reasons;
  }

  #loadOptions(states: FileStates): readonly string[] {
    const file = this.#optionsFile;
    if (file === null) return [];
    return this.#load([file.path], states, () => {
      const config = file.read();
      if (config.id !== this.#id)
        throw new ConfigError([`The config file ${file.path} has the id ${config.id}, and not ${this.#id}.`]);
      if (resolve(config.data) !== resolve(this.#started.data))
        throw new ConfigError([
          `The config file ${file.path} has the data folder ${config.data}, but the data is in ${this.#started.data}.`,
        ]);
      this.#config = config;
    });
  }

  #loadCredentials(states: FileStates): readonly string[] {
    const { authTokensFile: tokens, peerSecretFile: secret } = this.#config;
    // The message may quote the file, which is not for every reader of the checks.
    const ofTokens = `The token file ${tokens} cannot be used, and the log of ${this.#id} says why.`;
    return [
      ...this.#load([tokens], states, () => tokens !== null && readTokensFile(tokens)).map(() => ofTokens),
      ...this.#load([secret], states, () => secret !== null && readPeerSecrets(secret)),
      ...tlsFilesOf(this.#config).flatMap((files) => this.#load(files, states, () => readTls(...files))),
    ];
  }

  /** Why `read` fails, if it does. A pipe cannot be read again, so only the next start can tell what it brings. */
  #load(paths: readonly (string | null)[], states: FileStates, read: () => unknown): readonly string[] {
    if (paths.some((path) => path !== null && states.get(path) === "pipe")) return [];
    try {
      read();
      return [];
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      this.#logger.error({ reason: error.message }, "the next start will fail");
      return [error.problems.join(" ")];
    }
  }

  async #statesOfFiles(): Promise<FileStates> {
    const { authTokensFile, peerSecretFile } = this.#config;
    const named = [
      this.#optionsFile?.path ?? null,
      authTokensFile,
      peerSecretFile,
      ...tlsFilesOf(this.#config).flat(),
    ];
    const paths = [...new Set(named)].filter((path) => path !== null);
    return new Map(await Promise.all(paths.map(async (path) => [path, await stateOf(path)] as const)));
  }
}

/** By path: a text that changes with the file. */
type FileStates = ReadonlyMap<string, string>;

async function stateOf(path: string): Promise<string> {
  try {
    const found = await stat(path);
    return found.isFile() || found.isDirectory() ? `${found.ino} ${found.size} ${found.ctimeMs}` : "pipe";
  } catch (error) {
    return (error as Error).message;
  }
}

function tlsFilesOf(config: Config): readonly Readonly<Parameters<typeof readTls>>[] {
  return [
    [config.tlsCertFile, config.tlsKeyFile, config.tlsCaFile],
    [config.peerTlsCertFile, config.peerTlsKeyFile, config.peerTlsCaFile],
  ];
}
