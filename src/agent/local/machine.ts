/** The local half of the agent: it loads the files, keeps the state on disk, and serves the local routes of `/v1/agent/`. */

import { unescape } from "node:querystring";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { RollcallError, type ErrorCode } from "../../base/lib/errors.ts";
import { takeSteps } from "../../base/lib/steps.ts";
import type { Logger } from "../../base/observability/logger.ts";
import { every } from "../../cluster/runtime/wake-ups.ts";
import { allServices } from "../../serving/access/rights.ts";
import type { Settings } from "../files/contract.ts";
import { readInSteps, type Configuration } from "../files/folder.ts";
import { nameWithSingleSlashes, restAfter, withSingleSlashes } from "../../base/lib/slashes.ts";
import { pathOf } from "../files/settings.ts";
import { Fault } from "../files/tree.ts";
import type { Members } from "../forward/contract.ts";
import { agentTokenOf } from "../setup.ts";
import { mustOwnMachine, plain, type Call, type LocalUplink } from "./call.ts";
import type { Runner } from "./check.ts";
import type { Identity, LocalRequest, LocalResponse, Prepare, Problem } from "./contract.ts";
import * as reads from "./reads.ts";
import { realRunner } from "./runner.ts";
import * as self from "./self.ts";
import { hasLongTtl, StateFile } from "./state-file.ts";
import { LocalState } from "./state.ts";
import { Tokens } from "./tokens.ts";
import * as writes from "./writes.ts";

export interface MachineOptions {
  readonly configuration: Configuration;
  /** Null keeps nothing over a restart. */
  readonly dataDir: string | null;
  readonly node: string;
  readonly identity: Identity;
  /** The agent's token from `--token`. It wins over the files. */
  readonly flagToken: string | undefined;
  readonly members: Pick<Members, "send">;
  readonly log: Logger;
  /** For the tokens of callers, and the CA. If it throws, the reload is refused. */
  readonly onReload?: (configuration: Configuration) => void;
}

type Handler = (call: Call) => LocalResponse | Promise<LocalResponse>;

const upkeepEveryMs = 10_000;
const done = plain(200, "");
const statuses: Partial<Record<ErrorCode, number>> = {
  invalid_argument: 400,
  forbidden: 403,
  not_found: 404,
  too_large: 413,
};
const reloadable: readonly (keyof Settings)[] = [
  "allowsScripts",
  "agentToken",
  "fileToken",
  "defaultToken",
  "dnsToken",
  "caFile",
  "defaultPolicy",
  "downPolicy",
];

export class Machine {
  readonly state: LocalState;
  readonly #options: MachineOptions;
  readonly #tokens: Tokens;
  readonly #file: StateFile | null;
  /** The tokens in the files whose rights the members have not told yet. */
  #unasked = new Set<string>();
  #loaded: Configuration | undefined;
  readonly #leave = Promise.withResolvers<string>();
  #lastReload: Promise<unknown> = Promise.resolve();
  #isStopped = false;
  #stopUpkeep = (): void => {};

  /** A path that ends in a slash is followed by an id. */
  readonly #routes: readonly (readonly [method: string, path: string, Handler])[] = [
    ["PUT", "service/register", this.#proposed(writes.register)],
    ["PUT", "service/deregister/", this.#durable(writes.deregister)],
    ["PUT", "service/maintenance/", this.#proposed(writes.maintainService)],
    ["PUT", "maintenance", this.#proposed(writes.maintainNode)],
    ["PUT", "check/register", this.#proposed(writes.registerCheck)],
    ["PUT", "check/deregister/", this.#durable(writes.deregisterCheck)],
    ["PUT", "check/pass/", this.#heartbeat((call) => writes.report(call, "passing"))],
    ["PUT", "check/warn/", this.#heartbeat((call) => writes.report(call, "warning"))],
    ["PUT", "check/fail/", this.#heartbeat((call) => writes.report(call, "critical"))],
    ["PUT", "check/update/", this.#heartbeat(writes.updateCheck)],
    ["PUT", "reload", (call) => this.#reloadFor(call)],
    ["PUT", "leave", (call) => this.#leaveFor(call)],
    ["GET", "self", self.self],
    ["GET", "members", self.members],
    ["GET", "version", self.version],
    ["GET", "host", self.host],
    ["GET", "metrics", self.metrics],
    ["GET", "services", reads.services],
    ["GET", "problems", reads.problems],
    ["GET", "checks", reads.checks],
    ["GET", "service/", reads.service],
    ["GET", "health/service/id/", reads.healthById],
    ["GET", "health/service/name/", reads.healthByName],
  ];

  /** Rejects if the data folder cannot be read. It does not wait for the members. */
  static async start(options: MachineOptions, runner: Runner = realRunner(options.node)): Promise<Machine> {
    const machine = new Machine(options, runner);
    const load = (): void => machine.#load(options.configuration);
    if (machine.#file === null) load();
    else await machine.#file.restore(load);
    machine.state.onChange(() => void machine.#file?.save());
    machine.#stopUpkeep = every(upkeepEveryMs, () => machine.#upkeep());
    machine.#upkeep();
    return machine;
  }

  private constructor(options: MachineOptions, runner: Runner) {
    const { dataDir, members, log } = options;
    this.#options = options;
    this.state = new LocalState(runner, log);
    this.#tokens = new Tokens(members, options.node, runner.time);
    this.#file = dataDir === null ? null : new StateFile(dataDir, this.state, this.#tokens, log);
  }

  /** Resolves with a reason for the log when a caller has told the agent to stop. */
  get askedToLeave(): Promise<string> {
    return this.#leave.promise;
  }

  /** As at a member, a doubled slash counts as one unless the name is registered with it. */
  #meantId(written: string): string {
    const { services, checks } = this.state;
    const single = nameWithSingleSlashes(written);
    if (single === written || services.has(written) || checks.has(written)) return written;
    return [...services.values()].some(({ body }) => body.Name === written) ? written : single;
  }

  /** Null for a request that is for the members. */
  async handle(request: LocalRequest, uplink: LocalUplink): Promise<LocalResponse | null> {
    const rest = /^\/v1\/agent\/(.*)/s.exec(withSingleSlashes(request.path))?.[1];
    if (rest === undefined) return null;
    const route = this.#routes.find(([, path]) =>
      path.endsWith("/") ? rest.startsWith(path) : rest === path || rest === `${path}/`,
    );
    if (route === undefined) return null;
    const [method, path, handle] = route;
    if (request.method.replace("HEAD", "GET") !== method)
      return {
        status: 405,
        headers: { ...done.headers, Allow: method },
        body: `method ${request.method} not allowed`,
      };
    try {
      const { members, node, identity } = this.#options;
      const rights = await this.#tokens.rightsOf(request.token);
      if (this.#isStopped) return plain(500, "The agent is stopping");
      const datacenter = this.#tokens.known(request.token)?.response.datacenter ?? "";
      const response = await handle({
        ...request,
        id: path.endsWith("/") ? this.#meantId(unescape(restAfter(`/v1/agent/${path}`, request.path))) : "",
        rights,
        state: this.state,
        tokens: this.#tokens,
        uplink,
        members,
        node,
        identity,
        datacenter,
      });
      // A program may look its service up right after it has changed it.
      if (method === "PUT" && response.status === 200) await uplink.settled();
      return response;
    } catch (error) {
      if (error instanceof Fault) return plain(400, error.message);
      if (!(error instanceof RollcallError)) throw error;
      if (error.code === "forbidden") this.#tokens.doubt(request.token);
      return plain(statuses[error.code] ?? 500, error.message);
    }
  }

  /** Reads the files again. Resolves with their faults, which are logged too and change nothing, or with null. */
  async reload(): Promise<string | null> {
    // One at a time, so that older files never win. A disk that hangs does not hold up the next one.
    const reloaded = this.#lastReload.then(() => this.#reload());
    this.#lastReload = reloaded.catch(() => {});
    const faults = await reloaded;
    if (faults === null) await this.#file?.save();
    return faults;
  }

  async #reload(): Promise<string | null> {
    const { configuration: first, log } = this.#options;
    let next: Configuration | null;
    try {
      const reading = readInSteps(first.source);
      while ((next = takeSteps(reading, 1)) === null) await nextTurn();
      if (this.#isStopped) return "The agent is stopping";
      this.#options.onReload?.(next);
    } catch (error) {
      const { message } = error as Error;
      for (const fault of message.split("\n")) log.error({ fault }, "reload refused, so nothing has changed");
      return message;
    }
    const names = Object.keys({ ...first.settings, ...next.settings }) as (keyof Settings)[];
    const changed = names.filter(
      (name) => !reloadable.includes(name) && !isDeepStrictEqual(first.settings[name], next.settings[name]),
    );
    if (changed.length > 0)
      log.warn({ settings: changed.map(pathOf).join(", ") }, "these changes need a restart of the agent");
    if (this.#options.flagToken && next.settings.agentToken !== this.#loaded?.settings.agentToken)
      log.warn({}, "acl.tokens.agent has changed, but --token or ROLLCALL_TOKEN wins over it");
    this.#load(next);
    this.#upkeep();
    return null;
  }

  /** Ends all checks and their scripts. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopUpkeep();
    this.state.stop();
    await this.#file?.save();
  }

  #load(configuration: Configuration): void {
    const { flagToken, log } = this.#options;
    const { files, services, checks, mistakes, notes, settings } = configuration;
    for (const mistake of mistakes) log.warn({}, mistake);
    for (const note of notes) if (!this.#loaded?.notes.includes(note)) log.warn({}, note);
    this.#loaded = configuration;
    this.#tokens.deniesWhileAway = settings.downPolicy === "deny";
    this.state.load(configuration, agentTokenOf(flagToken, settings));
    const usual = ["", settings.defaultToken ?? ""];
    if (this.#file !== null) this.#file.usualTokens = [...usual, this.state.agentToken];
    const ofFiles = [...this.state.services.values(), ...this.state.checks.values()].filter(
      ({ source }) => source === "file",
    );
    this.#unasked = new Set([...usual, this.state.agentToken, ...ofFiles.map(({ token }) => token)]);
    log.info(
      { files: files.length, services: services.length, checks: checks.length },
      "configuration loaded",
    );
  }

  #upkeep(): void {
    void this.#file?.save();
    for (const token of this.#unasked) void this.#learn(token);
  }

  /** Asks ahead of any caller, because the cluster may be away by then. */
  async #learn(token: string): Promise<void> {
    try {
      const rights = await this.#tokens.rightsOf(token);
      if (token === "" && this.#loaded?.settings.defaultPolicy === "deny" && rights.may("write", allServices))
        this.#options.log.error(
          {},
          "acl.default_policy is deny, but the members let callers without a token write: give the members tokens",
        );
    } catch (error) {
      if ((error as RollcallError).code !== "forbidden") return;
    }
    this.#unasked.delete(token);
  }

  #proposed(write: (call: Call) => Prepare): Handler {
    return this.#durable((call) => {
      const prepare = write(call);
      // What the agent can refuse by itself does not wait in line.
      prepare();
      return call.uplink.propose(prepare);
    });
  }

  #durable(write: (call: Call) => void | Promise<void>): Handler {
    return async (call) => {
      await write(call);
      // Every change has begun a save.
      await this.#file?.saved;
      return done;
    };
  }

  /** A heartbeat never waits for the disk. */
  #heartbeat(write: (call: Call) => void): Handler {
    return (call) => {
      write(call);
      if (hasLongTtl(this.state.checks.get(call.id)!)) void this.#file?.save();
      return done;
    };
  }

  #leaveFor(call: Call): LocalResponse {
    mustOwnMachine(call);
    this.#leave.resolve("consul leave");
    return done;
  }

  async #reloadFor(call: Call): Promise<LocalResponse> {
    mustOwnMachine(call);
    const faults = await this.reload();
    if (faults !== null) return plain(500, `Failed to reload, so nothing has changed:\n${faults}`);
    await call.uplink.recheck();
    const refused = call.uplink.problems().filter((one) => one.isRefusal && this.#isOfFiles(one));
    const lines = refused.map(({ kind, id, reason }) => `\n${kind} ${id}: ${reason}`);
    return lines.length === 0
      ? done
      : plain(500, `The files are loaded, but the members refuse:${lines.join("")}`);
  }

  #isOfFiles({ kind, id }: Problem): boolean {
    const { services, checks } = this.state;
    return kind === "node" || (kind === "service" ? services : checks).get(id)?.source === "file";
  }
}
