/**
 * The file that carries registrations, maintenance, results and rights over a restart. It has tokens, so only its owner
 * may read it. Its modification time says when the agent was last running.
 */

import { readFileSync } from "node:fs";
import { mkdir, open, readdir, readFile, rename, rm, stat, utimes, writeFile } from "node:fs/promises";
import { uptime } from "node:os";
import { join } from "node:path";
import type { Logger } from "../../base/observability/logger.ts";
import { isZero } from "../../protocols/consul/go-formats/values.ts";
import { checkStatuses } from "../../state/registry/checks.ts";
import { readCheck, readService, type DefinedCheck } from "../files/definitions.ts";
import { parseJsonTree } from "../files/json.ts";
import { list, object, oneOf, text, whole } from "../files/readers.ts";
import type { Check } from "./check.ts";
import type { LocalState } from "./state.ts";
import type { Tokens, RightsResponse } from "./tokens.ts";

/** After a longer pause, a probe's old result says nothing. */
const quickRestartMs = 60_000;
/** After a quick restart a TTL check gets up to this long, so the heartbeats of a shorter TTL need no write. */
const graceMs = 60_000;

/** Definitions are read like requests, so this file cannot start a script. */
const readStored = object({
  boot: text,
  services: list(readService),
  checks: list(readCheck),
  maintenance: list(object({ serviceId: text, reason: text })),
  results: list(
    object({
      id: text,
      subject: text,
      status: oneOf(checkStatuses),
      output: text,
      expiresAt: whole(0, Number.MAX_SAFE_INTEGER),
    }),
  ),
  verdicts: list(object({ token: text, json: text })),
});

export function hasLongTtl({ defined: { definition } }: Check): boolean {
  return definition.kind === "ttl" && definition.ttlMs > graceMs;
}

export class StateFile {
  /** Their rights are stored too, beside those of the tokens that have registered something. */
  usualTokens: readonly string[] = [];
  readonly #folder: string;
  readonly #path: string;
  readonly #state: LocalState;
  readonly #tokens: Tokens;
  readonly #log: Logger;
  readonly #boot = bootId();
  #written = "";
  #isFailing = false;
  #last = Promise.resolve();
  #isQueued = false;

  constructor(folder: string, state: LocalState, tokens: Tokens, log: Logger) {
    this.#folder = folder;
    this.#path = join(folder, "rollcall-agent.json");
    this.#state = state;
    this.#tokens = tokens;
    this.#log = log;
  }

  /** `loadFiles` puts the definitions of files into the state. Rejects before that if the file cannot be read. */
  async restore(loadFiles: () => void): Promise<void> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    const stats = await stat(this.#path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
    const content = stats && (await readFile(this.#path, "utf8"));
    if (!stats && (await readdir(join(this.#folder, "services")).catch(() => [])).length > 0)
      this.#log.warn(
        { folder: this.#folder },
        "Consul's data is not read: programs that used its API must register again",
      );
    loadFiles();
    try {
      if (stats)
        this.#apply(
          readStored([parseJsonTree(content ?? "")], "the file", "request"),
          Date.now() - stats.mtimeMs,
        );
    } catch (error) {
      const file = `${this.#path}.damaged`;
      await rename(this.#path, file);
      this.#log.error(
        { file, reason: (error as Error).message },
        "state file is damaged: programs that used the API must register again",
      );
    }
  }

  #apply(stored: ReturnType<typeof readStored>, pauseMs: number): void {
    const state = this.#state;
    state.restore(stored.services, stored.checks);
    for (const { serviceId, ...maintenance } of stored.maintenance)
      state.setMaintenance(serviceId, maintenance);
    for (const { token, json } of stored.verdicts)
      this.#tokens.remember(token, JSON.parse(json) as RightsResponse);

    const isSameBoot = stored.boot === this.#boot && pauseMs < uptime() * 1_000;
    const isQuick = Math.abs(pauseMs) < quickRestartMs;
    for (const { id, subject, status, output, expiresAt } of isSameBoot ? stored.results : []) {
      const check = state.checks.get(id);
      const remainingMs = Math.max(expiresAt - Date.now(), isQuick ? graceMs : 0);
      if (check !== undefined && subjectOf(check) === subject && status !== "" && remainingMs > 0)
        check.restore({ status, output }, remainingMs);
    }
  }

  /** Resolves when the present state is on disk. A failure is only logged, because the state is in effect anyway. */
  save(): Promise<void> {
    if (this.#isQueued) return this.#last;
    this.#isQueued = true;
    this.#last = this.#last.then(async () => {
      this.#isQueued = false;
      try {
        await this.#write(this.#content());
        if (this.#isFailing) this.#log.info({ file: this.#path }, "state file is written again");
        this.#isFailing = false;
      } catch (error) {
        if (!this.#isFailing)
          this.#log.error(
            { file: this.#path, reason: (error as Error).message },
            "cannot write the state file: a restart would lose the latest registrations",
          );
        [this.#isFailing, this.#written] = [true, ""];
      }
    });
    return this.#last;
  }

  /** Resolves when the last `save` does. */
  get saved(): Promise<void> {
    return this.#last;
  }

  async #write(content: string): Promise<void> {
    if (content === this.#written) return utimes(this.#path, new Date(), new Date());
    const next = `${this.#path}.new`;
    await rm(next, { force: true });
    await writeFile(next, content, { mode: 0o600, flag: "wx", flush: true });
    await rename(next, this.#path);
    const folder = await open(this.#folder);
    try {
      await folder.sync();
    } finally {
      await folder.close();
    }
    this.#written = content;
  }

  #content(): string {
    const state = this.#state;
    const [services, checks] = [[...state.services.values()], [...state.checks.values()]];
    const tokens = new Set([...this.usualTokens, ...[...services, ...checks].map(({ token }) => token)]);
    return JSON.stringify({
      boot: this.#boot,
      services: services
        .filter(({ source }) => source === "request")
        .map(({ body, token }) => ({ ...body, Token: token })),
      checks: checks
        .filter(({ source }) => source === "request")
        .map(({ defined }) => storedFieldsOf(defined)),
      maintenance: ["", ...state.services.keys()].flatMap((serviceId) => {
        const maintenance = state.maintenanceOf(serviceId);
        return maintenance === null ? [] : [{ serviceId, ...maintenance }];
      }),
      results: checks.map((check) => ({
        id: check.id,
        subject: subjectOf(check),
        status: check.status,
        output: check.sharedOutput,
        // Whole seconds, so that the content stays the same.
        expiresAt: hasLongTtl(check) ? Math.ceil((Date.now() + check.remainingMs) / 1_000) * 1_000 : 0,
      })),
      verdicts: [...tokens].flatMap((token) => {
        const known = this.#tokens.known(token);
        return known === undefined ? [] : [{ token, json: JSON.stringify(known.response) }];
      }),
    });
  }
}

const storedFields = new WeakMap<DefinedCheck, object>();

/** Without the first status, which would count as passing after a reboot. Cached, because each write has all checks. */
function storedFieldsOf(check: DefinedCheck): object {
  if (!storedFields.has(check)) {
    const given = Object.entries(check.fields).filter(([name, value]) => name !== "Status" && !isZero(value));
    storedFields.set(check, Object.fromEntries(given));
  }
  return storedFields.get(check)!;
}

/** A result is for a check of this kind and this service. */
function subjectOf({ defined, serviceId }: Check): string {
  return `${defined.definition.kind} ${serviceId}`;
}

/** Only Linux has one. Elsewhere the uptime alone shows a reboot. */
function bootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return "";
  }
}
