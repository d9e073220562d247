/**
 * The endpoints of the services that clients follow. An answer is encoded once for all who follow the same name from
 * the same zone, and each change is told to all of them.
 */

import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { RunningMember } from "../../ports/server-state.ts";
import { joinNames } from "../../lib/names.ts";
import type { TrafficSplit } from "../../lib/traffic-split.ts";
import type { Logger } from "../../observability/logger.ts";
import type { Instance } from "../../registry/model.ts";
import type { Answer, Answers } from "./answers.ts";
import { endpointsOf } from "./endpoints.ts";
import { HostNames } from "./host-names.ts";
import { any, clusterLoadAssignment, packed } from "./messages.ts";
import { wantedBy, type Wanted } from "./names.ts";
import { typeUrls } from "./resources.ts";

/** Changes within this time are sent together. */
const gatherMs = 50;

/** A service is also checked this often without a change, which costs nothing. */
const waitMs = 600_000;

/** Other work gets its turn after this many messages. */
const messagesPerTurn = 500;

export interface Follower {
  changed(assignment: Assignment): void;
  /** Nothing more will come from here: the client has to connect again. */
  lost(): void;
}

type Running = Pick<RunningMember, "member" | "hub">;

/** What all assignments have in common. */
interface Shared {
  readonly answers: Answers;
  readonly logger: Logger;
  readonly hostNames: HostNames;
  /** Some of their followers do not know the last change yet. */
  readonly untold: Set<Assignment>;
}

export class Assignments {
  readonly #shared: Shared;
  readonly #byName = new Map<string, Assignment>();

  constructor(answers: Answers, logger: Logger) {
    this.#shared = { answers, logger, hostNames: new HostNames(), untold: new Set() };
  }

  /** Some of their followers do not know the last change yet. */
  get untold(): ReadonlySet<Assignment> {
    return this.#shared.untold;
  }

  /**
   * `namespace`: that of the client. The caller follows the assignment at once, or it is never told of changes.
   */
  of(running: Running, name: string, namespace: string): Assignment {
    const key = joinNames(namespace, name);
    const known = this.#byName.get(key);
    if (known !== undefined) return known;
    const forget = (): void => void this.#byName.delete(key);
    const assignment = new Assignment(this.#shared, running, {
      name,
      wanted: wantedBy(name, namespace),
      forget,
    });
    this.#byName.set(key, assignment);
    return assignment;
  }
}

export class Assignment {
  readonly name: string;
  readonly #shared: Shared;
  readonly #wanted: Wanted;
  readonly #running: Running;
  readonly #forget: () => void;
  readonly #followers = new Set<Follower>();
  /** Emits `close` when there are no followers any more. */
  readonly #life = new EventEmitter();
  #instances: readonly Instance[] = [];
  #split: TrafficSplit = [];
  /** The revision of the service when both were read. */
  #readAt = -1;
  /** By zone, for the zones of the instances, and for callers elsewhere. */
  readonly #resources = new Map<string, Uint8Array>();
  /** The same as answers, for as long as the registry has this revision. */
  readonly #answers = new Map<string, Answer>();
  #answeredAt = -1;
  #zones: ReadonlySet<string | null> = new Set();
  /** Those of the instances. */
  #watchedNames: ReadonlySet<string> = new Set();

  constructor(
    shared: Shared,
    running: Running,
    about: { readonly name: string; readonly wanted: Wanted; readonly forget: () => void },
  ) {
    this.#shared = shared;
    this.#running = running;
    this.name = about.name;
    this.#wanted = about.wanted;
    this.#forget = about.forget;
  }

  follow(follower: Follower): void {
    this.#followers.add(follower);
    if (this.#followers.size === 1) this.#tellChanges().catch((error: unknown) => this.#failed(error));
  }

  unfollow(follower: Follower): void {
    if (!this.#followers.delete(follower) || this.#followers.size > 0) return;
    this.#forget();
    this.#watchNames(new Set());
    this.#shared.untold.delete(this);
    this.#life.emit("close");
  }

  /**
   * Resolves when the host names of the instances have been looked up. A response before that could be empty, and gRPC
   * fails calls at once on an empty list.
   */
  async lookedUp(): Promise<void> {
    if (this.#readAt !== this.#revision) this.#read();
    await Promise.all(
      [...this.#watchedNames].flatMap((name) => this.#shared.hostNames.firstLookup(name) ?? []),
    );
  }

  /** The resource for callers in a zone. */
  resourceFor(callerZone: string): Uint8Array {
    if (this.#readAt !== this.#revision) this.#read();
    const zone = this.#groupOf(callerZone);
    const caller = { zone, addressOf: (host: string) => this.#shared.hostNames.addressOf(host) };
    const resource =
      this.#resources.get(zone) ??
      encodeAssignment(this.name, endpointsOf(this.#instances, this.#split, caller));
    this.#resources.set(zone, resource);
    return resource;
  }

  /** The whole answer for callers in a zone, if they need no other resource. */
  answerFor(callerZone: string): Answer {
    const { revision } = this.#running.member.registry;
    if (this.#answeredAt !== revision) this.#answers.clear();
    this.#answeredAt = revision;
    const known = this.#answers.get(this.#groupOf(callerZone));
    if (known !== undefined) return known;
    const resource = this.resourceFor(callerZone);
    const answer = this.#shared.answers.encode(this.#running, "endpoints", [resource]);
    this.#answers.set(this.#groupOf(callerZone), answer);
    return answer;
  }

  /** Callers from zones without instances get the same. */
  #groupOf(callerZone: string): string {
    return this.#zones.has(callerZone) ? callerZone : "";
  }

  #read(): void {
    const { namespace, service, filter } = this.#wanted;
    const { registry } = this.#running.member;
    this.#readAt = this.#revision;
    this.#instances = registry.instances(namespace, service, filter);
    // A client that asks for one version gets only that.
    this.#split = filter.version === null ? registry.settings(namespace, service).trafficSplit : [];
    this.#zones = new Set(this.#instances.map(({ declared }) => declared.zone));
    this.#clear();
    const hosts = this.#instances.map(({ declared }) => declared.host);
    this.#watchNames(new Set(hosts.filter((host) => isIP(host) === 0)));
  }

  #clear(): void {
    this.#resources.clear();
    this.#answers.clear();
  }

  #watchNames(names: ReadonlySet<string>): void {
    const { hostNames } = this.#shared;
    for (const name of this.#watchedNames)
      if (!names.has(name)) hostNames.unwatch(name, this.#addressChanged);
    for (const name of names) if (!this.#watchedNames.has(name)) hostNames.watch(name, this.#addressChanged);
    this.#watchedNames = names;
  }

  readonly #addressChanged = (): void => {
    this.#clear();
    // The results of first lookups go out together, after `lookedUp`.
    const { hostNames } = this.#shared;
    if ([...this.#watchedNames].some((name) => hostNames.firstLookup(name) !== null)) return;
    this.#tellAll().catch((error: unknown) => this.#failed(error));
  };

  get #revision(): number {
    const { namespace, service } = this.#wanted;
    return this.#running.member.registry.service(namespace, service).revision;
  }

  async #tellChanges(): Promise<void> {
    const { hub } = this.#running;
    let told = this.#revision;
    while (this.#followers.size > 0 && !hub.isStopped) {
      const changed = hub.nextChange([this.#wanted], waitMs, this.#life).then(() => {
        if (this.#followers.size > 0) this.#shared.untold.add(this);
      });
      if (told !== this.#revision) {
        told = this.#revision;
        await this.#tellAll();
      }
      if (told === this.#revision) this.#shared.untold.delete(this);
      await Promise.all([changed, sleep(gatherMs, null, { ref: false })]);
    }
  }

  async #tellAll(): Promise<void> {
    await this.lookedUp();
    let count = 0;
    for (const follower of this.#followers) {
      follower.changed(this);
      count += 1;
      if (count % messagesPerTurn === 0) await nextTurn();
    }
  }

  #failed(error: unknown): void {
    const fields = { name: this.name, err: error };
    this.#shared.logger.error(fields, "a service could not be followed: this is a bug in Rollcall");
    for (const follower of this.#followers) follower.lost();
  }
}

export function encodeAssignment(clusterName: string, endpoints: ReturnType<typeof endpointsOf>): Uint8Array {
  return any.encode(packed(typeUrls.endpoints, clusterLoadAssignment, { clusterName, endpoints }));
}
