/**
 * One seeded run: a provider, perhaps its successor, and two candidates of an election use the real client, while faults
 * and calls come at random. It returns the promises that were broken.
 */

import { isDeepStrictEqual } from "node:util";
import type { MemberRequest, MemberResponse } from "../../../src/client/cluster/transport.ts";
import { sleep } from "../../../src/client/lib/clock.ts";
import {
  Registry,
  type Clock,
  type DeclarationChange,
  type Leadership,
  type Registration,
} from "../../../src/client/registry.ts";
import { seededRandom } from "../../support/random.ts";
import { VirtualTime } from "../../support/time/virtual-time.ts";
import { ModelCluster } from "./model-cluster.ts";
import { faults, lateMsMax, ModelNetwork } from "./model-network.ts";

const ttlMs = 15_000;
const leaderTtlMs = 10_000;
/** Rounds are short, because later calls often repair a lost change by chance. */
const rounds = 6;
const eventsPerRound = 5;

interface Provider {
  readonly session: string;
  readonly port: number;
  handle?: Registration;
  isHealthy: boolean;
  /** What the program has last asked for, without the changes that must be refused. */
  asked: DeclarationChange;
  isToldOfToken: boolean;
  supersededIn?: number;
  /** The epoch of the cluster that it has left. A later restore can bring any instance back. */
  closedIn?: number;
}

export async function violationsOf(seed: number): Promise<readonly string[]> {
  const world = new World(seed);
  await world.run();
  return [...world.violations];
}

class World {
  readonly violations = new Set<string>();
  readonly #random: () => number;
  readonly #time = new VirtualTime();
  readonly #clock: Clock = { now: () => this.#time.nowMs, after: (ms, run) => this.#time.after(ms, run) };
  readonly #cluster = new ModelCluster(this.#time);
  readonly #networks: ModelNetwork[] = [];
  readonly #providers: Provider[] = [];
  /** Undefined: the default id, which no successor can have. */
  readonly #id: string | undefined;
  /** By session: when the cluster has last taken its registration. */
  readonly #registeredAt = new Map<string, number>();
  readonly #leaders: Leadership[] = [];
  #replacedAtMs = -Infinity;
  #wasCreatedAgain = false;
  #changes = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#id = seed % 2 === 0 ? "w" : undefined;
  }

  async run(): Promise<void> {
    for (const name of ["c1", "c2"]) void this.#campaign(name);
    await this.#pass(300);
    for (let round = 0; round < rounds; round += 1) await this.#round();
    // By now, what a backup or a late request has brought back has expired, also after a hold.
    await this.#pass(lateMsMax + 60_000 + 2 * ttlMs);
    this.#checkList(true);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)]!;
  }

  async #pass(ms: number): Promise<void> {
    const endMs = this.#time.nowMs + ms;
    this.#time.plan(ms, () => {});
    do {
      await new Promise(setImmediate);
      this.#checkLeaders();
    } while (this.#time.nowMs < endMs && this.#time.step());
  }

  #happen(): void {
    const provider = this.#pick(this.#open.length > 0 ? this.#open : this.#providers);
    const fault = (networks: readonly ModelNetwork[]) => (): void => {
      const fault = { kind: this.#pick(faults), untilMs: this.#time.nowMs + 40_000 * this.#random() };
      for (const network of networks) network.fault = fault;
    };
    const replace = (how: () => void) => (): void => {
      this.#replacedAtMs = this.#time.nowMs;
      how();
    };
    const weights: readonly (readonly [number, () => void])[] = [
      [8, () => this.#update(provider)],
      [2, () => void provider.handle?.update({ weight: -1 }).catch(() => {})],
      [4, () => (provider.isHealthy = !provider.isHealthy)],
      [4, fault(this.#networks)],
      [4, fault([this.#pick(this.#networks)])],
      [1, () => this.#cluster.backUp()],
      [2, replace(() => this.#cluster.restore())],
      [1, replace(() => this.#createAgain())],
      [1, () => this.#id !== undefined && this.#providers.length < 3 && this.#startProvider()],
      [1, () => this.#random() < 0.5 && void this.#close(provider)],
    ];
    this.#pick(weights.flatMap(([weight, event]) => Array.from({ length: weight }, () => event)))();
  }

  /**
   * The API names an incarnation without its cluster. So processes that share an id get other numbers in each cluster: a
   * write that meets its own number there cannot be told apart. Leaders do get the same numbers again.
   */
  #createAgain(): void {
    this.#cluster.createAgain(this.#id === undefined ? 0 : 60 * (this.#cluster.epoch + 1));
    this.#wasCreatedAgain = true;
  }

  #connect(session: string): Registry {
    const transport = new ModelNetwork(this.#time, this.#random, (request) =>
      this.#deliver(session, request),
    );
    this.#networks.push(transport);
    // With `addresses`, the client does not ask the machine for its address.
    const options = { addresses: {}, deregisterOnExit: false };
    return new Registry(options, { clock: this.#clock, random: this.#random, session, transport });
  }

  async #deliver(session: string, request: MemberRequest): Promise<MemberResponse> {
    if (request.method === "GET") return this.#cluster.respond(request);
    const before = this.#cluster.instance("web", "w");
    const response = await this.#cluster.respond(request);
    const after = this.#cluster.instance("web", "w");
    const own = this.#registeredAt.get(session);
    const isSuccessors =
      before !== null && before.session !== session && before.registeredAt > (own ?? Infinity);
    if (isSuccessors && (after === null || !isDeepStrictEqual(before.declared, after.declared)))
      this.violations.add(`a replaced process has changed its successor with ${request.method}`);
    const isAcknowledged = this.#providers.some(
      (one) => one.session === session && one.handle?.state !== "registering" && one.handle !== undefined,
    );
    if (after?.session === session && isAcknowledged)
      this.#registeredAt.set(session, Math.max(own ?? 0, after.registeredAt));
    return response;
  }

  #startProvider(): void {
    const port = this.#providers.length + 1;
    const provider: Provider = {
      session: `p${port}`,
      port,
      isHealthy: true,
      asked: {},
      isToldOfToken: false,
    };
    this.#providers.push(provider);
    const registry = this.#connect(provider.session);
    registry.on("superseded", () => (provider.supersededIn = this.#cluster.epoch));
    registry.on("refused", (_, { code }) => (provider.isToldOfToken ||= code === "unauthenticated"));
    const declaration = {
      service: "web",
      id: this.#id,
      host: "h",
      port,
      ttlMs,
      health: () => provider.isHealthy,
    };
    registry.register(declaration).then(
      (handle) => (provider.handle = handle),
      // The program has learnt that its token is refused, and ends.
      () => {},
    );
  }

  #update(provider: Provider): void {
    if (provider.handle === undefined || provider.closedIn !== undefined) return;
    const n = (this.#changes += 1);
    const change = this.#pick<DeclarationChange>([
      { weight: n },
      { weight: n % 2 },
      { metadata: { [`k${n % 3}`]: String(n) } },
      { status: this.#pick(["up", "up", "draining"] as const) },
    ]);
    const metadata = { ...provider.asked.metadata, ...change.metadata };
    provider.asked = { ...provider.asked, ...change, metadata };
    provider.handle.update(change).catch(() => {});
  }

  async #close(provider: Provider): Promise<void> {
    const { handle } = provider;
    if (handle === undefined || provider.closedIn !== undefined) return;
    provider.closedIn = handle.state === "superseded" ? provider.supersededIn! : this.#cluster.epoch;
    if ((await handle.close()) && this.#isLeftBehind(provider))
      this.violations.add("close() has reported a removal, but the instance is listed");
  }

  #isLeftBehind({ handle, session, closedIn }: Provider): boolean {
    return closedIn === this.#cluster.epoch && this.#cluster.instance("web", handle!.id)?.session === session;
  }

  /** A few events, and then one TTL without faults. */
  async #round(): Promise<void> {
    if (this.#open.length === 0) this.#startProvider();
    await this.#pass(300);
    if (this.#random() < 0.7) this.#cluster.backUp();
    for (let i = 0; i < eventsPerRound; i += 1) {
      this.#happen();
      await this.#pass(9_000 * this.#random() ** 3);
    }
    await this.#pass(15_000 * this.#random());
    await this.#endToken();
    for (const network of this.#networks) network.fault = undefined;
    await this.#pass(ttlMs);
    this.#checkList(false);
  }

  get #open(): readonly Provider[] {
    return this.#providers.filter(({ handle, closedIn }) => handle !== undefined && closedIn === undefined);
  }

  /** In some rounds the token ends for a while, which every provider that renews must hear of. */
  async #endToken(): Promise<void> {
    if (this.#random() > 0.05) return;
    for (const network of this.#networks) network.fault = { kind: "ended token", untilMs: Infinity };
    await this.#pass(ttlMs);
    for (const { handle, closedIn, isToldOfToken } of this.#providers) {
      if (handle === undefined || closedIn !== undefined || handle.state === "superseded") continue;
      if (!isToldOfToken || handle.lastError?.code !== "unauthenticated")
        this.violations.add("the program has not been told that its token is refused");
    }
  }

  #checkList(isLast: boolean): void {
    const open = this.#open;
    if (this.#providers.some((one) => one.closedIn !== undefined && this.#isLeftBehind(one)))
      this.violations.add("a closed instance is still listed");
    const holders = open.filter(({ handle }) => handle!.state !== "superseded");
    if (isLast && open.length > 0 && holders.length === 0)
      this.violations.add("all wait for an id that is free");
    for (const { handle, port, asked, isHealthy } of holders) {
      const { weight = 1, metadata = {}, status = "up" } = asked;
      const wanted = { port, weight, metadata, status: status !== "up" ? status : isHealthy ? "up" : "down" };
      const declared = this.#cluster.instance("web", handle!.id)?.declared;
      const listed = declared && {
        port: declared.port,
        weight: declared.weight,
        metadata: Object.fromEntries(declared.metadata),
        status: declared.status,
      };
      if (!isDeepStrictEqual(listed, wanted) || handle!.state !== "registered")
        this.violations.add(
          `the list has not converged: ${JSON.stringify(listed)}, but ${handle!.state} with ${JSON.stringify(wanted)}`,
        );
    }
  }

  async #campaign(session: string): Promise<void> {
    const registry = this.#connect(session);
    for (;;) {
      const leadership = await registry.elect("job", { ttlMs: leaderTtlMs }).catch(() => undefined);
      if (leadership !== undefined) {
        this.#elected(leadership);
        await sleep(this.#clock, 90_000 * this.#random(), leadership.signal).catch(() => {});
        await leadership.close();
      }
      await sleep(this.#clock, 1_000);
    }
  }

  #elected(leadership: Leadership): void {
    const isLower = this.#leaders.some(({ token }) => token >= leadership.token);
    if (isLower && !this.#wasCreatedAgain) this.violations.add("a fencing token has fallen");
    this.#leaders.push(leadership);
  }

  /** A leader cannot know that its cluster was replaced before its next renewal, or the end of its lease. */
  #checkLeaders(): void {
    const isReplacementNew = this.#time.nowMs - this.#replacedAtMs < leaderTtlMs;
    if (!isReplacementNew && this.#leaders.filter(({ signal }) => !signal.aborted).length > 1)
      this.violations.add("two processes lead");
  }
}
