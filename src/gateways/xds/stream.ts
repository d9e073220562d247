/**
 * A client's stream. It asks for resources of four types by their names, and gets an answer for each new set of names,
 * and the endpoints again whenever they change.
 * https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import type { Grant } from "../../serving/access.ts";
import type { Policy } from "../../serving/policy.ts";
import { revisionIn } from "../../ports/parameters.ts";
import type { TrackedStream } from "../../serving/propagation.ts";
import { RollcallError } from "../../lib/errors.ts";
import type { Logger } from "../../observability/logger.ts";
import { GrpcError } from "../grpc/errors.ts";
import { drained, isBlocked, type GrpcCall, type Stream } from "../grpc/method.ts";
import type { Answer, Answers } from "./answers.ts";
import { encodeAssignment, type Assignment, type Assignments, type Follower } from "./assignments.ts";
import { followServices } from "./clusters.ts";
import { any, type ClientNode, type DiscoveryRequest, type DiscoveryResponse } from "./messages.ts";
import { wantedBy } from "./names.ts";
import { envoyCluster, fixedResource, typeUrls, type ResourceType } from "./resources.ts";

type XdsStream = Stream<DiscoveryRequest, DiscoveryResponse>;

const typeOf = new Map<string, ResourceType>(
  Object.entries(typeUrls).map(([type, url]) => [url, type as ResourceType]),
);

const wildcard = "*";

const followPolicy: Policy = { right: "read", scope: "services in body", priority: "read" };

/** Other work gets its turn after this many. Each takes about 40 µs. */
const servicesPerTurn = 500;

/**
 * The most names in one request. Envoy asks for the endpoints of all services, and gets them in several answers. The
 * rest goes out in one answer, and only gRPC asks for it by name, for the services that a program calls.
 */
const namesMax = { listener: 5_000, route: 5_000, cluster: 5_000, endpoints: 50_000 } as const;

/** The most characters of a client's text in the log. */
const loggedCharsMax = 500;

/** What all streams of a member have in common. */
interface Shared {
  readonly answers: Answers;
  readonly assignments: Assignments;
  readonly logger: Logger;
}

export async function discover(shared: Shared, call: GrpcCall, stream: XdsStream): Promise<void> {
  const { output, requests } = stream;
  // The first request has the token, so nothing is answered before.
  const silent = setTimeout(
    () => stream.end(new GrpcError("unavailable", "the first request did not arrive in time")),
    call.bodyMs,
  );
  let client: Client | null = null;
  output.once("close", () => {
    clearTimeout(silent);
    client?.leave();
  });
  output.on("drain", () => client?.resume());
  for await (const request of requests) {
    clearTimeout(silent);
    if (client === null) {
      const grant = grantOf(call, request.node);
      await mustBeAsNew(call, request.versionInfo);
      if (output.destroyed) return;
      client = new Client(shared, call, stream, {
        grant,
        zone: request.node?.locality?.zone ?? "",
        namespace: metadataOf(request.node, "namespace") ?? "default",
      });
      call.stayOpen().waitInDrains(client);
    }
    await client.answer(request);
    await drained(stream);
  }
}

/** `rollcall bootstrap` writes it into the file that the client reads. */
function metadataOf(node: ClientNode | null, name: string): string | undefined {
  return node?.metadata?.fields.find(({ key }) => key === name)?.value?.text;
}

/** Throws a RollcallError. gRPC cannot send a token in a header, so it is in the metadata of the node. */
function grantOf({ access, headers, socket }: GrpcCall, node: ClientNode | null): Grant {
  const token = metadataOf(node, "token");
  const withToken = token === undefined ? headers : { ...headers, authorization: `Bearer ${token}` };
  return access.grant({ headers: withToken, socket }, followPolicy);
}

/** The client may come from a member that was further ahead. It must not get anything older than it has. */
async function mustBeAsNew({ member, hub }: GrpcCall, version: string): Promise<void> {
  const minRevision = revisionIn(member.clusterId, version);
  await member.read({ consistency: "local", minRevision, waitMs: hub.behindWaitMs, maxStaleMs: null });
}

/** What a client has asked for, of one type. */
interface Asked {
  names: ReadonlySet<string>;
  hasNamed: boolean;
  /** The nonce of the last answer; empty if there was none. */
  nonce: string;
}

/** How a client describes itself in its first request. */
interface Identity {
  readonly grant: Grant;
  /** Where it runs. Empty for unknown. */
  readonly zone: string;
  /** Default namespace for unqualified names. */
  readonly namespace: string;
}

class Client implements Follower, TrackedStream {
  readonly #shared: Shared;
  readonly #call: GrpcCall;
  readonly #stream: XdsStream;
  readonly #grant: Grant;
  readonly #zone: string;
  readonly #namespace: string;
  readonly #asked = new Map<ResourceType, Asked>();
  readonly #followed = new Map<string, Assignment>();
  /** Have changed while the client read too slowly. */
  readonly #missed = new Set<Assignment>();
  /** The services of its namespace, once it has asked for all clusters. */
  #services: ReadonlySet<string> | null = null;
  /** How many answers with endpoints it has been sent, and how many of them it has taken or refused. */
  #sent = 0;
  #settled = 0;

  constructor(shared: Shared, call: GrpcCall, stream: XdsStream, { grant, zone, namespace }: Identity) {
    this.#shared = shared;
    this.#call = call;
    this.#stream = stream;
    this.#grant = grant;
    this.#zone = zone;
    this.#namespace = namespace;
  }

  async answer({ typeUrl, resourceNames, responseNonce, errorDetail }: DiscoveryRequest): Promise<void> {
    const type = typeOf.get(typeUrl);
    // There are no resources of other types, such as secrets.
    if (type === undefined) return;
    if (resourceNames.length > namesMax[type])
      throw new GrpcError("resourceExhausted", `a request for type ${type} can have ${namesMax[type]} names`);
    const asked = this.#asked.get(type) ?? { names: new Set(), hasNamed: false, nonce: "" };
    this.#asked.set(type, asked);
    // The client has not seen the last answer yet. When it has, it repeats all names.
    if (responseNonce !== asked.nonce && asked.nonce !== "") return;
    if (type === "endpoints") this.#settled = this.#sent;
    if (errorDetail !== null) this.#logRefusal(type, errorDetail.message);
    // Listeners and clusters have a wildcard: `*`, or no name in any request so far.
    asked.hasNamed ||= resourceNames.length > 0;
    const hasWildcard = type === "listener" || type === "cluster";
    const requested = hasWildcard && !asked.hasNamed ? [wildcard] : resourceNames;
    // An acknowledgement, as nearly every request.
    if (requested.length === asked.names.size && requested.every((name) => asked.names.has(name))) return;
    const names = new Set(requested);
    const added = [...names].filter((name) => !asked.names.has(name));
    asked.names = names;
    if (type === "endpoints") return this.#answerEndpoints(names, added);
    if (added.length === 0) return;
    if (type === "cluster" && names.has(wildcard)) return this.#followAll();
    // A response without a listener or a cluster that the client has would delete it. Listeners are for gRPC, which
    // names them, so their wildcard matches none.
    const wanted = type === "route" ? added : [...names].filter((name) => name !== wildcard);
    this.#send(
      type,
      wanted.map((name) => fixedResource[type](name)),
    );
  }

  changed(assignment: Assignment): void {
    if (isBlocked(this.#stream)) this.#missed.add(assignment);
    else this.#sendAnswer("endpoints", assignment.answerFor(this.#zone));
  }

  lost(): void {
    this.#stream.end(new GrpcError("unavailable", "this member cannot go on; connect again"));
  }

  /** The client has read everything. */
  resume(): void {
    const missed = [...this.#missed].filter((one) => this.#followed.get(one.name) === one);
    this.#missed.clear();
    if (missed.length > 0) this.#sendEndpoints(missed.map(({ name }) => name));
  }

  mark(): number | null {
    const isUntold = [...this.#shared.assignments.untold].some((one) => this.#followed.get(one.name) === one);
    return isUntold || this.#missed.size > 0 ? null : this.#sent;
  }

  hasFlushed(mark: number): boolean {
    return this.#settled >= mark || this.#stream.output.destroyed;
  }

  leave(): void {
    this.#unfollow(() => true);
  }

  /** Envoy asks for all clusters. */
  async #followAll(): Promise<void> {
    if (this.#services !== null) return this.#sendAllClusters();
    const changed = (services: ReadonlySet<string>): Promise<void> => {
      this.#services = services;
      return this.#sendAllClusters();
    };
    this.#services = new Set();
    followServices(this.#call, this.#namespace, this.#stream.output, changed).catch((err: unknown) => {
      this.#shared.logger.error({ err }, "the services could not be followed: this is a bug in Rollcall");
      this.lost();
    });
  }

  async #sendAllClusters(): Promise<void> {
    const [services, { names }] = [this.#services!, this.#asked.get("cluster")!];
    if (!names.has(wildcard)) return;
    const clusters: Uint8Array[] = [];
    let count = 0;
    for (const name of new Set([...services, ...names])) {
      count += 1;
      if (count % servicesPerTurn === 0) await nextTurn();
      const isListed = name !== wildcard && (names.has(name) || this.#refusal(name) === null);
      if (isListed) clusters.push(any.encode(envoyCluster(name)));
    }
    // Otherwise a newer list is on its way.
    if (services === this.#services) this.#send("cluster", clusters);
  }

  /** In several answers if there are many, so that other work gets its turn. */
  async #answerEndpoints(names: ReadonlySet<string>, added: readonly string[]): Promise<void> {
    this.#unfollow((name) => !names.has(name));
    for (let start = 0; start < added.length; start += servicesPerTurn) {
      if (start > 0) await nextTurn();
      await drained(this.#stream);
      if (this.#stream.output.destroyed) return;
      const part = added.slice(start, start + servicesPerTurn);
      for (const name of part) this.#follow(name);
      await Promise.all(part.flatMap((name) => this.#followed.get(name)?.lookedUp() ?? []));
      this.#sendEndpoints(part);
    }
  }

  #unfollow(isOver: (name: string) => boolean): void {
    for (const [name, assignment] of this.#followed) {
      if (!isOver(name)) continue;
      assignment.unfollow(this);
      this.#followed.delete(name);
    }
  }

  #follow(name: string): void {
    const reason = this.#refusal(name);
    if (reason !== null) {
      // It must not end the stream, which all channels of the program share.
      const fields = { name: name.slice(0, loggedCharsMax), reason: reason.slice(0, loggedCharsMax) };
      this.#shared.logger.warn(fields, "xDS client may not read a service");
      return;
    }
    const assignment = this.#shared.assignments.of(this.#call, name, this.#namespace);
    assignment.follow(this);
    this.#followed.set(name, assignment);
  }

  /** Why the token does not cover a service. Null if it does. */
  #refusal(name: string): string | null {
    try {
      this.#grant.mustReach([wantedBy(name, this.#namespace)]);
      return null;
    } catch (error) {
      if (error instanceof RollcallError) return error.message;
      throw error;
    }
  }

  #sendEndpoints(names: readonly string[]): void {
    const [first] = names.map((name) => this.#followed.get(name));
    if (first !== undefined && names.length === 1)
      return this.#sendAnswer("endpoints", first.answerFor(this.#zone));
    const resources = names.map(
      (name) => this.#followed.get(name)?.resourceFor(this.#zone) ?? encodeAssignment(name, []),
    );
    this.#send("endpoints", resources);
  }

  #send(type: ResourceType, resources: readonly Uint8Array[]): void {
    this.#sendAnswer(type, this.#shared.answers.encode(this.#call, type, resources));
  }

  #sendAnswer(type: ResourceType, { nonce, frame }: Answer): void {
    this.#asked.get(type)!.nonce = nonce;
    if (type === "endpoints") this.#sent += 1;
    this.#stream.sendFrame(frame);
  }

  #logRefusal(type: ResourceType, message: string): void {
    const reason = message.slice(0, loggedCharsMax);
    this.#shared.logger.warn({ type, reason }, "xDS client rejected an answer");
  }
}
