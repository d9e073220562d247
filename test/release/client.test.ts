/**
 * Uses every type, option, method and field of the client library of 1.4.0, as a program for that release
 * would. If one is missing or takes something else, `npm run types` names it here.
 */

import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import {
  Registry,
  RegistryError,
  type Addresses,
  type Answer,
  type AnswerSource,
  type Attempt,
  type BroadcastResult,
  type Call,
  type CallDefaults,
  type CallOptions,
  type Candidate,
  type CheckDeclaration,
  type CheckState,
  type Clock,
  type Declaration,
  type DeclarationChange,
  type Discovery,
  type DiscoverQuery,
  type Ejection,
  type ElectionOptions,
  type HealthCheck,
  type Instance,
  type InstanceFilter,
  type InstanceStatus,
  type Leadership,
  type ListeningServer,
  type Picked,
  type PickRequest,
  type Policy,
  type PolicyFunction,
  type ReadLevel,
  type Registration,
  type RegistrationEvents,
  type RegistrationState,
  type RegistryEvents,
  type RegistryErrorCode,
  type RegistryOptions,
  type Revision,
  type Service,
  type ServiceEvents,
  type ServiceList,
  type ServiceOptions,
  type ServiceRequestInit,
  type ServiceState,
  type ShutDownOptions,
  type TlsOptions,
  type Token,
  type WatchEvent,
  type WatchQuery,
} from "../../src/client/registry.ts";
import { TestRegistry, type Misbehaviour, type Received } from "../../src/client/testing.ts";

const { signal } = new AbortController();
const server: ListeningServer = createServer((_, response) => response.end("hello"));

// What a program gives.
const token: Token = async () => "secret";
const tls: TlsOptions = { ca: "", cert: Buffer.from(""), key: "" };
const addresses: Addresses = { web: ["http://127.0.0.1:1"], mail: "smtp://127.0.0.1:25" };
const options: Required<RegistryOptions> = {
  servers: ["http://127.0.0.1:7401"],
  addresses,
  savedListsFolder: "lists",
  clientName: "shop",
  token,
  tls,
  timeoutMs: 60_000,
  attemptTimeoutMs: 60_000,
  watchIdleMs: 60_000,
  deregisterOnExit: false,
  drainMs: 0,
  shutdownMs: 1_000,
  fetch,
};
const statuses: readonly InstanceStatus[] = ["up", "starting", "draining", "down"];
const change: Required<DeclarationChange> = {
  host: "127.0.0.1",
  port: 1,
  scheme: "http",
  version: "2",
  zone: "a",
  weight: 1,
  tags: ["blue"],
  metadata: { owner: "shop" },
  status: "up",
  ttlMs: 60_000,
};
const health: HealthCheck = async (_signal: AbortSignal) => true;
const check: Required<CheckDeclaration> = {
  kind: "http",
  id: "web",
  port: 1,
  path: "/health",
  headers: {},
  grpcService: "web",
  tls: true,
  serverName: "web",
  skipVerify: false,
  intervalMs: 60_000,
  timeoutMs: 1_000,
  successesBeforePassing: 1,
  failuresBeforeWarning: 1,
  failuresBeforeCritical: 1,
  deregisterAfterMs: 60_000,
};
const shutDown: Required<ShutDownOptions> = { drainMs: 0, shutdownMs: 1_000, stop: () => {}, signal };
const declaration: Required<Declaration> = {
  ...change,
  service: "web",
  namespace: "default",
  id: "a1",
  server,
  health,
  checks: [check],
  load: () => 0.5,
};
const call: Required<CallOptions> = { signal, timeoutMs: 60_000 };
const filter: Required<InstanceFilter> = {
  status: statuses,
  tags: ["blue"],
  version: "2",
  zone: "a",
  metadata: { owner: "shop" },
};
const revision: Revision = "1";
const level: Required<ReadLevel> = { consistency: "linearizable", minRevision: 0, maxStaleMs: 60_000 };
const query: Required<DiscoverQuery> = {
  ...filter,
  ...level,
  ...call,
  namespace: "default",
  limit: 10,
  order: "near",
  nearZone: "a",
  afterRevision: revision,
  waitMs: 0,
};
const policies: readonly Policy[] = [
  "leastLoaded",
  "roundRobin",
  "random",
  "hash",
  "leastPending",
  "weighted",
];
const policy: PolicyFunction = (candidates: readonly Candidate[], { key }: PickRequest) =>
  candidates.find(({ instance, url }) => instance.id === key || url !== "");
const defaults: Required<Omit<CallDefaults, "idempotent">> = {
  onFailure: "failtry",
  attempts: 2,
  timeoutMs: 60_000,
  attemptTimeoutMs: 60_000,
  hedgeAfterMs: 60_000,
};
const serviceOptions: Required<Omit<ServiceOptions, "idempotent">> = {
  ...filter,
  ...defaults,
  namespace: "default",
  policy,
  preferZone: "a",
  slowStartMs: 0,
  staleAfterMs: 60_000,
};
const request: ServiceRequestInit = { ...defaults, method: "POST", idempotent: true, key: "a1" };
const election: Required<ElectionOptions> = { namespace: "default", version: "v1", ttlMs: 60_000, signal };
const watchQuery: Required<WatchQuery> = {
  namespace: "default",
  services: ["web"],
  prefixes: ["w"],
  afterRevision: 0,
  signal,
};
const rawCall: Required<Call> = {
  method: "GET",
  path: "/v1/cluster",
  query: "?a=1",
  headers: {},
  body: {},
  idempotencyKey: "k",
  waitMs: 0,
  attemptTimeoutMs: 60_000,
  ...call,
};
const clock: Clock = { now: () => 0, after: () => () => {} };

// What a program gets.
const has = <Type>(...names: readonly (keyof Type)[]): readonly (keyof Type)[] => names;
const got = [
  ...has<Instance>(
    "namespace",
    "service",
    "id",
    "host",
    "port",
    "scheme",
    "version",
    "zone",
    "weight",
    "tags",
  ),
  ...has<Instance>("metadata", "status", "ttlMs", "incarnation", "revision", "registeredAt", "suspect"),
  ...has<Instance>("protocol", "checks"),
  ...has<CheckState>("id", "name", "kind", "target", "intervalMs", "ttlMs", "status", "output", "since"),
  ...has<CheckState>("member", "silentFor", "held"),
  ...has<ServiceList>("namespace", "service", "revision", "protected", "trafficSplit", "instances"),
  ...has<Discovery>("source", "instances"),
  ...has<AnswerSource>("cluster", "member", "leader", "term", "revision", "staleMs", "requestId"),
  ...has<Answer<string>>("status", "body", "source", "sentAt", "firstSentAt"),
  ...has<Attempt>("service", "instance", "url", "method", "number", "tookMs", "status", "error", "outcome"),
  ...has<BroadcastResult>("instance", "response", "error"),
  ...has<Candidate>("instance", "url", "weight", "pending", "load", "latencyMs"),
  ...has<Ejection>("instance", "forMs"),
  ...has<Picked>("instance", "url", "done"),
  ...has<ServiceState>("instances", "revision", "ageMs", "stale", "source", "lastError"),
  ...has<RegistryError>("code", "status", "outcome", "retryable", "retryAfterMs", "requestId"),
  ...has<RegistryError>("server", "errors", "message", "cause"),
  ...has<RegistryEvents>("waiting", "registered", "lost", "regained", "superseded", "refused"),
  ...has<RegistryEvents>("attempt", "ejected"),
  ...has<RegistrationEvents>("waiting", "registered", "lost", "regained", "superseded", "refused"),
  ...has<ServiceEvents>("change", "stale", "fresh", "attempt", "ejected"),
];
const events: readonly WatchEvent["type"][] = ["snapshot", "put", "delete", "service", "sync"];
const codes: readonly RegistryErrorCode[] = ["unreachable", "timeout", "no_instances", "closed", "no_leader"];
const states: readonly RegistrationState[] = ["registering", "registered", "lost", "superseded", "closed"];

test("a program for 1.4.0 runs", async () => {
  expect([got, events, codes, states, policies, watchQuery, rawCall, clock, options].length).toBe(9);
  const fake = await TestRegistry.start(1);
  const { addresses: _, savedListsFolder: __, tls: ___, ...usual } = options;
  const registry = new Registry({ ...usual, servers: fake.urls }, { random: () => 0, session: "s1" });
  onTestFinished(async () => {
    await registry.close();
    await fake.stop();
  });
  server.listen(0, "127.0.0.1");
  const { port: _port, checks: _checks, ...declared } = declaration;
  const registration: Registration = await registry.register(declared, call);
  const service: Service = registry.service("web", serviceOptions);
  await service.ready({ min: 1, timeoutMs: 60_000, signal });
  expect(await (await service.fetch("/", request)).text()).toBe("hello");
  const [result] = await service.broadcast("/", request);
  expect(result?.response?.status).toBe(200);
  const picked = service.pick({ key: "a1" });
  picked.done();
  expect(picked.instance.id).toBe("a1");
  expect((await registry.discover("web", query)).instances).toHaveLength(1);
  expect(await registry.instance({ service: "web", id: "a1" }, level)).toMatchObject({ id: "a1" });
  const leadership: Leadership = await registry.elect("job", election);
  expect([leadership.signal.aborted, typeof leadership.token]).toEqual([false, "number"]);
  await leadership.close();
  await registration.update({ weight: 2 }, call);
  const { namespace, id, state, instance, incarnation } = await registration.ready({ signal });
  expect([namespace, id, state, instance.weight, incarnation > 0]).toEqual([
    "default",
    "a1",
    "registered",
    2,
    true,
  ]);
  expect(registration.leaseRemainingMs()).toBeGreaterThan(0);
  expect(registration.lastError).toBeNull();
  expect(registry.registrations).toEqual([registration]);
  expect([service.name, service.instances.length, service.ejected, service.state.stale]).toEqual([
    "web",
    1,
    [],
    false,
  ]);
  await service.close();
  expect(await registration.close(call)).toBe(true);
  await expect(registry.instance({ service: "web", id: "a1" })).rejects.toThrow(RegistryError);
  expect(await registry.shutDown(shutDown)).toBe(true);
});

test("a test for 1.4.0 runs", async () => {
  const fake = await TestRegistry.start(2, 0);
  const registry = new Registry({ servers: fake.urls });
  onTestFinished(async () => {
    await registry.close();
    await fake.stop();
  });
  fake.put("web", "a1", change);
  fake.staleMs.set("n1", 0);
  fake.renewAfterMs = 1_000;
  const broken = new Set<string>();
  fake.misbehave = ({ member }: Received): Misbehaviour | undefined =>
    broken.has(member) ? "break" : undefined;
  broken.add("n1");
  expect((await registry.discover("web")).instances).toHaveLength(1);
  await fake.kill("n2");
  await fake.revive("n2");
  const service = registry.service("web");
  await service.ready();
  expect(fake.openWatches).toEqual(["n2"]);
  fake.broadcast({ type: "sync", revision: fake.revision });
  fake.expire("web", "a1");
  expect(fake.get("web", "a1")).toBeUndefined();
  const [first] = fake.requests("GET", "/services/web") as [Received];
  expect([first.path, first.body, fake.received.includes(first)]).toEqual([
    "/v1/services/web/instances",
    undefined,
    true,
  ]);
});
