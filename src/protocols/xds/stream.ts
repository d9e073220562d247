/**
 * A client's stream. It subscribes to resources of four types by their names. It gets a response for each new set of
 * names, and the endpoints again whenever they change.
 * https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { mapInSteps } from "../../base/lib/steps.ts";
import { ownWorkInTurns } from "../../serving/overload/long-work.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Caller } from "../../serving/contract.ts";
import type { Feed, Feeds, FeedSubscriber } from "../../serving/follow/feeds.ts";
import { policies } from "../../serving/policy.ts";
import type { TrackedStream } from "../../serving/follow/propagation.ts";
import { GrpcError } from "../../serving/listeners/grpc/errors.ts";
import { drained, isBlocked } from "../../base/net/slow-reader.ts";
import type { GrpcCall, Stream } from "../../serving/listeners/grpc/method.ts";
import { holderOf, type Holder } from "../../serving/overload/shares.ts";
import { WatchedNames } from "../../serving/follow/watched-names.ts";
import { ReadBudget } from "../common/read-budget.ts";
import { ResponseEncoder, type EncodedResponse } from "./responses.ts";
import { encodeAssignment, type Assignment, type Assignments } from "./assignments.ts";
import { catchUpWith } from "./catch-up.ts";
import { servicesTopic, type ServiceNames } from "./clusters.ts";
import { any, type ClientNode, type DiscoveryRequest, type DiscoveryResponse } from "./messages.ts";
import { wantedBy } from "./names.ts";
import { envoyCluster, fixedResource, typeUrls, type ResourceType } from "./resources.ts";

type XdsStream = Stream<DiscoveryRequest, DiscoveryResponse>;

const typeOf = new Map<string, ResourceType>(
  Object.entries(typeUrls).map(([type, url]) => [url, type as ResourceType]),
);

const wildcard = "*";

/** Other work gets its turn after this many. Each takes about 40 µs. */
const servicesPerTurn = 500;

/**
 * The most names in one request. Envoy asks for the endpoints of all services, and gets them in several responses. The
 * rest goes out in one response, and only gRPC asks for it by name, for the services that a program calls.
 */
const namesMax = { listener: 5_000, route: 5_000, cluster: 5_000, endpoints: 50_000 } as const;

/** The most characters of a client's text in the log. */
const loggedCharsMax = 500;

/** What all streams of a member subscribe to. */
export interface XdsFeeds {
  readonly assignments: Assignments;
  readonly services: Feeds<ServiceNames>;
}

export async function discover(feeds: XdsFeeds, call: GrpcCall, stream: XdsStream): Promise<void> {
  const { output, requests } = stream;
  // The first request has the token, so nothing is sent before it.
  const silent = setTimeout(
    () => stream.end(new GrpcError("unavailable", "the first request did not arrive in time")),
    call.bodyMs,
  );
  output.once("close", () => clearTimeout(silent));
  const subscription = call.stayOpen();
  let client: Client | null = null;
  for await (const request of requests) {
    clearTimeout(silent);
    client ??= await admit(feeds, call, stream, request);
    if (subscription.isOver) return;
    await client.respond(request);
    await drained(stream);
  }
}

async function admit(
  feeds: XdsFeeds,
  call: GrpcCall,
  stream: XdsStream,
  { node }: DiscoveryRequest,
): Promise<Client> {
  // gRPC cannot send a token in a header.
  const caller = await call.caller.admit(
    { ...policies.readService, shows: "nothing" },
    metadataOf(node, "token"),
  );
  const subscription = call.stayOpen();
  subscription.bind(caller);
  // Envoy's clusters are all services that the token covers.
  subscription.adoptsGrantsIf((now, before) => now.seesSameServices(before));
  // A member that has just started replays its log first.
  await caller.read({ waitMs: caller.core.limits.watch.behindWaitMs });
  const client = new Client(feeds, caller, stream, node);
  subscription.waitInDrains(client);
  subscription.allowMove();
  subscription.onEnd(() => client.leave());
  stream.output.on("drain", () => client.resume());
  return client;
}

/** `rollcall bootstrap` writes it into the file that the client reads. */
function metadataOf(node: ClientNode | null, name: string): string | undefined {
  return node?.metadata?.fields.find(({ key }) => key === name)?.value?.text;
}

/** What a client has asked for, of one type. */
interface Asked {
  names: ReadonlySet<string>;
  hasNamed: boolean;
  /** Those of `names` that a request with an old nonce has left out. The client may have deleted their resources. */
  readonly dropped: Set<string>;
  /** The nonce of the last response; empty if there was none. */
  nonce: string;
}

class Client implements FeedSubscriber<Assignment>, TrackedStream {
  readonly #feeds: XdsFeeds;
  readonly #caller: Caller;
  readonly #holder: Holder;
  readonly #stream: XdsStream;
  /** Where the client runs. Empty for unknown. */
  readonly #zone: string;
  /** Default namespace for unqualified names. */
  readonly #namespace: string;
  readonly #asked = new Map<ResourceType, Asked>();
  readonly #followed = new Map<string, Feed<Assignment>>();
  /** The names whose newest endpoints were not sent: the client reads too slowly, or they are not ready. */
  readonly #unsent = new Set<string>();
  /** The names of large services whose endpoints are being encoded. */
  readonly #encoding = new Set<string>();
  /** Once the client has asked for all clusters. */
  #services: Feed<ServiceNames> | null = null;
  readonly #servicesSubscriber = { changed: () => void this.#pushClusters(), lost: () => this.lost() };
  /** How many responses with endpoints it has been sent, and how many of them it has accepted or rejected. */
  #sent = 0;
  #settled = 0;
  #hasLeft = false;
  #clusterPush: "idle" | "running" | "outdated" = "idle";

  constructor(feeds: XdsFeeds, caller: Caller, stream: XdsStream, node: ClientNode | null) {
    this.#feeds = feeds;
    this.#caller = caller;
    this.#holder = holderOf(caller);
    this.#stream = stream;
    this.#zone = node?.locality?.zone ?? "";
    this.#namespace = metadataOf(node, "namespace") ?? caller.namespace;
  }

  async respond(request: DiscoveryRequest): Promise<void> {
    const { typeUrl, versionInfo, resourceNames, responseNonce, errorDetail } = request;
    const type = typeOf.get(typeUrl);
    // There are no resources of other types, such as secrets.
    if (type === undefined) return;
    // Each type has its own version, and clients ask for the types in any order.
    if (!this.#asked.has(type)) await catchUpWith(this.#caller, versionInfo);
    if (this.#hasLeft) return;
    if (resourceNames.length > namesMax[type])
      throw new GrpcError("resourceExhausted", `a request for type ${type} can have ${namesMax[type]} names`);
    const asked = this.#asked.get(type) ?? {
      names: new Set(),
      hasNamed: false,
      dropped: new Set(),
      nonce: "",
    };
    this.#asked.set(type, asked);
    // Listeners and clusters have a wildcard: `*`, or no name in any request so far.
    asked.hasNamed ||= resourceNames.length > 0;
    const hasWildcard = type === "listener" || type === "cluster";
    const requested = hasWildcard && !asked.hasNamed ? [wildcard] : resourceNames;
    const isSame = requested.length === asked.names.size && requested.every((name) => asked.names.has(name));
    // The client has not seen the last response yet. When it has, it repeats all names.
    if (responseNonce !== asked.nonce && asked.nonce !== "") {
      if (!isSame) for (const name of asked.names.difference(new Set(requested))) asked.dropped.add(name);
      return;
    }
    if (type === "endpoints") this.#settled = this.#sent;
    if (errorDetail !== null) this.#warn({ type }, errorDetail.message, "xDS client rejected a response");
    // An acknowledgement, as nearly every request.
    if (isSame && asked.dropped.size === 0) return;
    const names = new Set(requested);
    const added = [...names].filter((name) => !asked.names.has(name) || asked.dropped.has(name));
    asked.dropped.clear();
    this.#caller.core.shared(WatchedNames).mustTake(this.#holder, names, asked.names);
    asked.names = names;
    if (type === "endpoints") return this.#respondWithEndpoints(names, added);
    if (added.length === 0) return;
    if (type === "cluster" && names.has(wildcard)) return this.#followServices();
    // A response without a listener or a cluster that the client has would delete it. Listeners are for gRPC, which
    // names them, so their wildcard matches none.
    const wanted = type === "route" ? added : [...names].filter((name) => name !== wildcard);
    this.#send(
      type,
      wanted.map((name) => fixedResource[type](name)),
    );
  }

  changed({ name }: Assignment): void {
    if (isBlocked(this.#stream)) this.#unsent.add(name);
    else this.#sendEndpoints([name]);
  }

  lost(): void {
    this.#stream.end(new GrpcError("unavailable", "this member cannot continue the stream; connect again"));
  }

  /** The client has read everything. */
  resume(): void {
    this.#sendEndpoints([...this.#unsent]);
  }

  mark(): number | null {
    return this.#unsent.size > 0 ? null : this.#sent;
  }

  hasFlushed(mark: number): boolean {
    return this.#settled >= mark;
  }

  leave(): void {
    this.#hasLeft = true;
    for (const { names } of this.#asked.values())
      this.#caller.core.shared(WatchedNames).giveBack(this.#holder, names);
    this.#unfollow(() => true);
    this.#services?.unsubscribe(this.#servicesSubscriber);
  }

  /** Envoy asks for all clusters, and deletes those that a response lacks. */
  #followServices(): Promise<void> {
    this.#caller.requireCaughtUp();
    this.#services ??= this.#feeds.services.subscribe(
      this.#caller,
      servicesTopic(this.#namespace),
      this.#servicesSubscriber,
    );
    return this.#pushClusters();
  }

  /** One response at a time, so that a slow client gets only the newest list. Never rejects. */
  async #pushClusters(): Promise<void> {
    const wasIdle = this.#clusterPush === "idle";
    this.#clusterPush = "outdated";
    if (!wasIdle) return;
    try {
      while (this.#clusterPush === "outdated" && !this.#hasLeft) {
        await drained(this.#stream);
        this.#clusterPush = "running";
        await this.#sendAllClusters();
      }
    } catch (error) {
      this.#caller.core.reportBug("the clusters could not be sent", error);
      this.lost();
    }
    this.#clusterPush = "idle";
  }

  async #sendAllClusters(): Promise<void> {
    const { names } = this.#asked.get("cluster")!;
    if (!names.has(wildcard)) return;
    const clusters = await ownWorkInTurns(
      mapInSteps(this.#services!.value.union(names), (name) =>
        name === wildcard ? undefined : any.encode(envoyCluster(name)),
      ),
    );
    this.#send("cluster", clusters);
  }

  /** In several responses if there are many, so that other work gets its turn. */
  async #respondWithEndpoints(names: ReadonlySet<string>, added: readonly string[]): Promise<void> {
    this.#unfollow((name) => !names.has(name));
    // Any number of names can stand for one large service.
    const budget = new ReadBudget((detail) => new GrpcError("resourceExhausted", detail));
    if (added.length > 0)
      for (const { value } of this.#followed.values()) budget.visited(value.instanceCount);
    for (let start = 0; start < added.length; start += servicesPerTurn) {
      if (start > 0) await nextTurn();
      await drained(this.#stream);
      if (this.#hasLeft) return;
      const part = added.slice(start, start + servicesPerTurn);
      for (const name of part) {
        this.#follow(name);
        budget.visited(this.#followed.get(name)?.value.instanceCount ?? 0);
      }
      this.#sendEndpoints(part);
    }
  }

  #unfollow(isOver: (name: string) => boolean): void {
    for (const [name, feed] of this.#followed) {
      if (!isOver(name)) continue;
      feed.unsubscribe(this);
      this.#followed.delete(name);
      this.#unsent.delete(name);
    }
  }

  #follow(name: string): void {
    try {
      const feed = this.#feeds.assignments.subscribe(
        this.#caller,
        name,
        wantedBy(name, this.#namespace),
        this,
      );
      this.#followed.set(name, feed);
      if (feed.value.instanceCount === 0) this.#caller.requireCaughtUp();
    } catch (error) {
      if (!(error instanceof RollcallError && error.code === "forbidden")) throw error;
      // It must not end the stream, which all channels of the program share.
      this.#warn({ name: name.slice(0, loggedCharsMax) }, error.message, "xDS client may not read a service");
    }
  }

  /** A name that the token does not cover has no endpoints. */
  #sendEndpoints(names: readonly string[]): void {
    const assignmentOf = (name: string): Assignment | undefined => this.#followed.get(name)?.value;
    for (const name of names) {
      const assignment = assignmentOf(name);
      if (assignment?.isDelayed === false && !assignment.isQuickFor(this.#zone))
        void this.#sendWhenEncoded(assignment);
      if (assignment?.isDelayed === true || this.#encoding.has(name)) this.#unsent.add(name);
      else this.#unsent.delete(name);
    }
    const ready = names.filter((name) => !this.#unsent.has(name));
    if (ready.length === 0) return;
    const only = ready.length === 1 ? assignmentOf(ready[0]!) : undefined;
    if (only !== undefined) return this.#sendResponse("endpoints", only.responseFor(this.#zone));
    this.#send(
      "endpoints",
      ready.map((name) => assignmentOf(name)?.resourceFor(this.#zone) ?? encodeAssignment(name, [])),
    );
  }

  /** One at a time for each name. Never rejects. */
  async #sendWhenEncoded(assignment: Assignment): Promise<void> {
    const { name } = assignment;
    if (this.#encoding.has(name)) return;
    this.#encoding.add(name);
    try {
      await assignment.encodeFor(this.#zone);
      this.#encoding.delete(name);
      const newest = this.#followed.get(name)?.value;
      if (newest === undefined || isBlocked(this.#stream)) return;
      // Also if it is outdated by now, or a service that changes all the time would never be sent.
      if (newest !== assignment) this.#sendResponse("endpoints", assignment.responseFor(this.#zone));
      this.#sendEndpoints([name]);
    } catch (error) {
      this.#caller.core.reportBug("the endpoints could not be sent", error);
      this.lost();
    }
  }

  #send(type: ResourceType, resources: readonly Uint8Array[]): void {
    this.#sendResponse(type, this.#caller.core.shared(ResponseEncoder).encode(type, resources));
  }

  #sendResponse(type: ResourceType, { nonce, frame }: EncodedResponse): void {
    if (this.#hasLeft) return;
    this.#asked.get(type)!.nonce = nonce;
    if (type === "endpoints") this.#sent += 1;
    this.#stream.sendFrame(frame);
  }

  #warn(fields: object, reason: string, message: string): void {
    this.#caller.core.logger.warn({ ...fields, reason: reason.slice(0, loggedCharsMax) }, message);
  }
}
