/**
 * The schemas of the responses of our own API. /openapi.json and `types.ts` derive from them. The server does not
 * validate its responses: the compiler checks them, and so do the tests.
 */

import { z } from "zod";
import { endingReasons } from "../base/lib/ending-reasons.ts";
import { accessRights } from "../base/lib/access-token.ts";
import { auditActions } from "../base/lib/audit.ts";
import { errorCodes } from "../base/lib/errors.ts";
import { heldCauses, holdCauses } from "../base/lib/hold-causes.ts";
import type { Code } from "./diagnosis/verdict.ts";

const revision = z
  .int()
  .min(0)
  .describe("The number of the last change to the registry. In an instance, of the last change to it.");
const ms = z.int().min(0);
const time = z.iso.datetime().describe("RFC 3339, UTC.");
const statusName = z.enum(["up", "starting", "draining", "down"]);
const memberId = z.string();

const load = z.number().min(0).max(1).describe("The share of its capacity that the instance uses.");
const probeKinds = ["http", "tcp", "grpc"] as const;

export const checkState = z
  .strictObject({
    id: z.string().describe("`_service` for the check that the settings of the service give it."),
    name: z.string().optional(),
    kind: z.enum([...probeKinds, "ttl", "external"]),
    target: z.string().optional().describe("What the members connect to, without the query."),
    intervalMs: z.int().optional(),
    ttlMs: z.int().optional(),
    status: z.enum(["passing", "warning", "critical"]),
    output: z.string().describe("The reason for the status."),
    since: z.iso.datetime().describe("When the check got this status."),
    member: z.string().optional().describe("The member that saw the result. Absent until the first result."),
    silentFor: z.array(z.string()).optional().describe("Members whose probes get no response."),
    held: z
      .literal(true)
      .optional()
      .describe("The check is silent, and does not fail while its instance is held."),
  })
  .meta({ id: "CheckState" });

const shownServiceCheck = z
  .strictObject({
    kind: z.enum(probeKinds),
    port: z.int().optional(),
    path: z.string().optional().describe("Without the query."),
    headerNames: z.array(z.string()).optional(),
    grpcService: z.string().optional(),
    tls: z.boolean(),
    serverName: z.string().optional(),
    skipVerify: z.boolean().optional(),
    intervalMs: z.int(),
    timeoutMs: z.int(),
    successesBeforePassing: z.int(),
    failuresBeforeWarning: z.int(),
    failuresBeforeCritical: z.int(),
    deregisterAfterMs: z.int().optional(),
  })
  .meta({ id: "ShownServiceCheck" });

const overridable = {
  weight: z.int().optional(),
  tags: z.array(z.string()).optional(),
  status: statusName.optional(),
};

const heldCause = z
  .enum(heldCauses)
  .describe("A cause of /v1/holds, or `protection` for the mass-expiry protection of the service.");

const held = z
  .strictObject({
    cause: heldCause,
    member: memberId.optional().describe("For the cause `member`: the member that could not take renewals."),
    lastHeardAt: time.describe("Its last sign of life."),
    leavesAt: time.describe(
      "When it expires or its silent check fails, unless it is heard. This time may still change.",
    ),
    withNode: z
      .literal(true)
      .optional()
      .describe("Its Consul node or agent is held, and the instance goes down with that."),
  })
  .meta({ id: "Held" });

export const instance = z
  .strictObject({
    namespace: z.string(),
    service: z.string(),
    id: z.string(),
    host: z.string(),
    port: z.int(),
    scheme: z.string().optional(),
    version: z.string().optional(),
    zone: z.string().optional(),
    protocol: z
      .string()
      .optional()
      .describe(
        "How it was registered: `consul`, `etcd`, `zookeeper`, `nacos`, `eureka`, `discovery`, `header`, or `link` for a link's copy. Absent for this API.",
      ),
    weight: z.int(),
    tags: z.array(z.string()),
    metadata: z.record(z.string(), z.string()),
    status: statusName,
    statusReason: z
      .string()
      .optional()
      .describe("Why the status is not the declared one: a drain, a health check, or the instance's node."),
    ttlMs: ms,
    heartbeats: z.literal(false).optional().describe("The instance has no lease, so `ttlMs` has no meaning."),
    checks: z.array(checkState).optional(),
    incarnation: z
      .int()
      .describe(
        "Identifies this registration. A process that registers the same id later gets a higher one.",
      ),
    revision,
    registeredAt: time,
    suspect: z.literal(true).optional().describe("The instance is held, or its presence connection broke."),
    held: held
      .optional()
      .describe("The instance is overdue, and stays listed because it may still be alive."),
    override: z
      .strictObject({ ...overridable, reason: z.string(), endsInMs: ms.optional() })
      .optional()
      .describe("The operator's override, which wins over the client's values."),
    declared: z
      .strictObject(overridable)
      .optional()
      .describe("The client's own values for the overridden fields."),
    expiresInMs: ms
      .optional()
      .describe("Time until the lease ends, as the responding member sees it. Not in lists."),
    load: load.optional(),
  })
  .meta({ id: "Instance" });

const renewAfterMs = ms.describe(
  "Send the next renewal after this time: about a third of the TTL, later when the member is busy.",
);

export const registered = z
  .strictObject({ instance, revision, created: z.boolean(), changed: z.boolean(), renewAfterMs })
  .meta({ id: "Registered" });
export const renewed = z
  .strictObject({ ttlMs: ms, expiresInMs: ms, renewAfterMs, incarnation: z.int() })
  .meta({ id: "Renewed" });
export const changedInstance = z
  .strictObject({ instance, revision, changed: z.boolean() })
  .meta({ id: "ChangedInstance" });
export const singleInstance = z.strictObject({ instance, revision }).meta({ id: "SingleInstance" });
export const deregistered = z.strictObject({ revision }).meta({ id: "Deregistered" });

export const polling = z
  .strictObject({
    allKnow: z
      .boolean()
      .describe("Whether the instance is out of use, and every recent consumer that polls has read that."),
    isInUse: z.boolean().describe("Whether the instance is `up`: it is not drained, or an override wins."),
    remainingMs: ms.describe(
      "For how long a consumer may still be expected to read. At 0, waiting does not help.",
    ),
    behind: z.int().describe("How many recent consumers have not read the change."),
    awaited: z.int().describe("How many of them are expected to read again. The others do not seem to poll."),
    consumers: z
      .array(
        z.strictObject({
          protocol: z.string(),
          address: z.string(),
          token: z.string().nullable(),
          lastSeenAt: time,
        }),
      )
      .describe(
        "At most 100 of those behind, the awaited ones first. Empty for a token that may not read the service.",
      ),
    unknownAt: z
      .array(memberId)
      .describe("Members that could not be asked, or may have forgotten consumers."),
  })
  .meta({ id: "Polling" });

export const drained = z
  .strictObject({
    revision,
    propagated: z
      .boolean()
      .describe("Whether every open watch has the change. It does not cover consumers that poll."),
    waitingFor: z
      .array(memberId)
      .optional()
      .describe("Members that still have watches without the change, or that could not be asked."),
    polling: polling
      .optional()
      .describe("Absent if the instance has left meanwhile, and in earlier releases."),
  })
  .meta({ id: "Drained" });

export const problem = z
  .strictObject({
    type: z.string().describe("The path of a page about this code, at any member."),
    title: z.string(),
    status: z.int(),
    code: z.enum(errorCodes),
    detail: z.string(),
    retryable: z.boolean(),
    outcome: z.enum(["none", "not_applied", "unknown"]),
    requestId: z.string(),
    errors: z
      .array(z.strictObject({ pointer: z.string(), detail: z.string() }))
      .optional()
      .describe(
        "Everything that is wrong. `pointer` is a JSON pointer into the body, or the name of a parameter or header.",
      ),
    currentRevision: z.int().optional(),
    retryAfterMs: ms.optional(),
  })
  .meta({ id: "Problem" });

export const renewalResults = z
  .strictObject({
    results: z.array(
      z.discriminatedUnion("ok", [
        z.strictObject({ ok: z.literal(true), expiresInMs: ms, incarnation: z.int() }),
        z.strictObject({ ok: z.literal(false), ...problem.pick({ code: true, detail: true }).shape }),
      ]),
    ),
    renewAfterMs,
  })
  .meta({ id: "RenewalResults" });

const itemStatus = { status: z.int().describe("The status that a separate request would have had.") };
export const batchResults = z
  .strictObject({
    results: z.array(
      z.union([
        registered.extend(itemStatus).meta({ id: "BatchRegistered" }),
        renewed.extend(itemStatus).meta({ id: "BatchRenewed" }),
        changedInstance.extend(itemStatus).meta({ id: "BatchChanged" }),
        deregistered.extend(itemStatus).meta({ id: "BatchDeregistered" }),
        problem
          .omit({ requestId: true, errors: true, retryAfterMs: true })
          .extend(itemStatus)
          .meta({ id: "BatchFailed" }),
      ]),
    ),
    revision,
  })
  .meta({ id: "BatchResults" });

const trafficSplit = z
  .record(z.string(), z.int())
  .describe("The percentage of the calls for each version. The remainder of 100 goes to the other versions.");

export const discovered = z
  .strictObject({
    namespace: z.string(),
    service: z.string(),
    revision: z.int().describe("The revision of the service's last change."),
    protected: z.boolean().describe("The service has held instances, so some of the list may be dead."),
    trafficSplit: trafficSplit.optional(),
    instances: z.array(instance),
  })
  .meta({ id: "Discovered" });

const next = z.string().optional().describe("The `cursor` of the next page. Absent on the last one.");
const counts = z.strictObject({
  total: z.int(),
  up: z.int(),
  starting: z.int(),
  draining: z.int(),
  down: z.int(),
  suspect: z.int(),
  outOfService: z
    .int()
    .optional()
    .describe("Those of `down` whose status an operator has overridden. Earlier releases leave it out."),
});

export const services = z
  .strictObject({
    revision,
    services: z.array(
      z.strictObject({
        namespace: z.string(),
        name: z.string(),
        revision: z.int(),
        instances: counts,
        protected: z.boolean(),
        held: z
          .strictObject({
            instances: z.int(),
            causes: z.array(heldCause),
            lastHeardAt: time.describe("The last sign of life of any of them."),
            leavesAt: time.describe("When the last of them leaves."),
          })
          .optional()
          .describe("Only for a service with held instances."),
        lastInstance: z
          .strictObject({
            id: z.string(),
            reason: z.enum(["deregistered", "expired"]),
            at: time,
            disconnected: z
              .literal(true)
              .optional()
              .describe("Its client did not deregister it: a member did, because its connection ended."),
          })
          .optional()
          .describe("Only for a service without instances: the instance that left last."),
      }),
    ),
    next,
  })
  .meta({ id: "Services" });

export const namespaces = z
  .strictObject({
    namespaces: z.array(
      z.strictObject({
        name: z.string(),
        services: z.int(),
        instances: z.int(),
        unhealthy: z.int().optional().describe("With `health`: how many of its services have a problem."),
      }),
    ),
    next,
  })
  .meta({ id: "Namespaces" });

const historyEvent = z.strictObject({
  revision: z.int(),
  at: time,
  type: z.string(),
  id: z.string().optional(),
  incarnation: z.int().optional(),
  reason: z.string().optional(),
  by: z
    .string()
    .optional()
    .describe("The name of the token. For a login: `PERSON as TOKEN`, with the person's name and id."),
  member: memberId.optional(),
  lastRenewal: time.optional().describe("For an expired or suspect instance: when it was last heard."),
});

export const history = z.strictObject({ events: z.array(historyEvent), next }).meta({ id: "History" });
export const recentEvents = z
  .strictObject({ events: z.array(historyEvent.extend({ service: z.string() })), next })
  .meta({ id: "RecentEvents" });

export const leases = z
  .strictObject({ leases: z.record(z.string(), ms).describe("The time left, by id.") })
  .meta({ id: "Leases" });

const person = z
  .strictObject({
    id: z.string().describe("`ISSUER:SUBJECT`. Only this identifies the person."),
    name: z.string().describe("For display, such as an email address. Without one it is the id."),
  })
  .meta({ id: "Person" });

export const caller = z
  .strictObject({
    name: z
      .string()
      .nullable()
      .describe("The name of the token, or `@anonymous`. Null if the member asks for no tokens."),
    rights: z.array(z.enum(accessRights)),
    namespace: z.string().nullable().describe("The only namespace that the token covers; null for all."),
    servicePrefix: z
      .string()
      .nullable()
      .describe("The prefix of the services that the token covers; null for all."),
    grants: z
      .partialRecord(z.enum(accessRights), z.array(z.string()))
      .describe("For each right, the resources that it covers: `[NAMESPACE/]KIND[:PREFIX]`."),
    login: z.strictObject({ person, expiresAt: time }).optional().describe("Set if the secret is a login."),
  })
  .meta({ id: "Caller" });

const slowest = z
  .number()
  .nullable()
  .describe("The 99th percentile, in milliseconds. Null if there was none.");
export const activity = z
  .strictObject({
    stepMs: ms,
    steps: z
      .array(
        z.strictObject({
          registrations: z.int(),
          renewals: z.int(),
          expiries: z.int(),
          requests: z.int(),
          requestMs: slowest,
          commitMs: slowest,
        }),
      )
      .describe("The oldest first. The present step is not included."),
    elections: z
      .array(
        z.strictObject({
          at: time,
          term: z.int(),
          leader: memberId,
          reason: z
            .string()
            .nullable()
            .describe("Why the previous leader no longer led, if this member knows."),
        }),
      )
      .describe("The newest first."),
  })
  .meta({ id: "Activity" });

export const explanation = z
  .strictObject({
    instances: z.array(
      z.strictObject({
        id: z.string(),
        returned: z.boolean(),
        reasons: z.array(z.string()),
        held: held.optional(),
      }),
    ),
  })
  .meta({ id: "Explanation" });

export const serviceSettings = z
  .strictObject({
    settings: z.strictObject({
      protectionMinInstances: z
        .int()
        .describe("Protection applies to services with at least this many instances."),
      protectionMaxExpiredPercent: z
        .int()
        .describe(
          "At most this share of a service may expire within a window. 100 turns protection off, and the service is then held only for the cluster's own trouble.",
        ),
      protectionWindowMs: ms,
      protectionHoldMs: ms.describe(
        "How long protection keeps an overdue instance. With the default, it leaves after a minute or its TTL once any instance of the service is heard. Any other value applies exactly. A hold of the namespace lasts no longer than this.",
      ),
      trafficSplit,
      check: shownServiceCheck.optional(),
    }),
    revision,
  })
  .meta({ id: "Settings" });

export const holds = z
  .strictObject({
    mode: z
      .enum(["on", "off", "unavailable"])
      .describe("`off`: by an operator. `unavailable`: until every member runs a release with holds."),
    holds: z.array(
      z.strictObject({
        cause: z.enum(holdCauses),
        member: memberId
          .nullable()
          .describe("For the cause `member`: the member that could not take renewals."),
        instances: z
          .int()
          .describe("The overdue instances that it keeps. 0 if it keeps only leases of keys."),
        ageMs: ms.describe("Time since the trouble was first seen."),
        endsInMs: ms.describe("Time until it keeps none of them, if the trouble is over."),
        endsInMsMax: ms.describe("Time until it ends, even if the trouble lasts."),
        namespaces: z
          .array(z.strictObject({ name: z.string(), instances: z.int(), ageMs: ms, endsInMs: ms }))
          .optional()
          .describe(
            "The same for each namespace that the token may see. Absent while members of 1.1.0 remain: the hold then covers all namespaces.",
          ),
      }),
    ),
  })
  .meta({ id: "Holds" });

export const released = z
  .strictObject({
    released: z.array(z.string()).describe("The ids of the instances that were held, and are released now."),
    revision,
  })
  .meta({ id: "Released" });

const busiest = z
  .strictObject({ name: z.string(), percent: z.int().describe("Its share of all requests.") })
  .nullable();
export const recentRequests = z
  .strictObject({
    perSecond: z
      .int()
      .describe("In the last 5 to 10 s, in all protocols. A message on a stream counts as a request."),
    token: busiest.describe(
      "The token with most requests. A request that is refused for overload counts for no token.",
    ),
    address: busiest.describe("The address with most requests."),
  })
  .meta({ id: "RecentRequests" });

export const cluster = z
  .strictObject({
    clusterId: z.string(),
    member: memberId,
    leader: memberId.nullable(),
    term: z.int(),
    commitIndex: z.int(),
    appliedIndex: z.int(),
    revision,
    quorum: z.int(),
    failuresTolerated: z.int(),
    members: z.array(
      z.strictObject({
        id: memberId,
        role: z.enum(["leader", "follower", "learner", "recovering"]),
        voter: z.boolean(),
        clientUrl: z.string(),
        peerUrl: z.string(),
        reachable: z
          .boolean()
          .describe("Whether the leader reaches it. Always true for the responding member."),
        lastContactMs: z.int().nullable(),
        matchIndex: z.int().nullable(),
        appliedIndex: z.int().nullable(),
        version: z.string().nullable(),
        diskWriteMs: z
          .number()
          .nullable()
          .describe("How long its disk takes for a write, as it reports itself. Null while unknown."),
        eventLoopLagMs: z
          .number()
          .nullable()
          .describe("Its event-loop lag, as it reports itself. Null while unknown."),
        peerTls: z
          .strictObject({
            mode: z.enum(["plain", "both", "tls"]).describe("What its peer port accepts."),
            reached: z.array(z.string()).describe("The members that it reaches with TLS."),
          })
          .nullable()
          .describe("How it talks to the other members, as it reports itself. Null while unknown."),
      }),
    ),
    checks: z
      .array(
        z.strictObject({
          name: z.string(),
          ok: z.boolean(),
          detail: z.string(),
          code: (z.string() as z.ZodType<Code>)
            .optional()
            .describe("What is wrong, as in `rollcall doctor -o json`."),
          member: memberId.optional().describe("The member that has the problem, if the check itself is ok."),
        }),
      )
      .describe(
        "The checks of the responding member, as in /readyz. `detail` says what is wrong and what to do. A check that is ok may have one too.",
      ),
    platform: z
      .enum(["kubernetes", "container", "systemd"])
      .optional()
      .describe("Where the responding member runs. Absent if that is not known."),
    expiry: holds.optional().describe("As in /v1/holds. Earlier releases leave it out."),
    requests: recentRequests
      .optional()
      .describe("At the responding member. Only for a token that may read `cluster`."),
  })
  .meta({ id: "Cluster" });

export const leader = z.strictObject({ leader: memberId.nullable(), term: z.int() }).meta({ id: "Leader" });
export const compacted = z.strictObject({ index: z.int() }).meta({ id: "Compacted" });
export const stateHash = z
  .strictObject({ member: memberId, appliedIndex: z.int(), revision, hash: z.string() })
  .meta({ id: "StateHash" });

const watchEventKinds = [
  z.strictObject({
    type: z.literal("snapshot"),
    revision,
    services: z.record(z.string(), z.array(instance)),
    trafficSplits: z.record(z.string(), trafficSplit).optional().describe("By service."),
  }),
  z.strictObject({ type: z.literal("put"), revision, instance }),
  z.strictObject({
    type: z.literal("delete"),
    revision,
    namespace: z.string(),
    service: z.string(),
    id: z.string(),
    reason: z.enum(["deregistered", "expired"]),
  }),
  z.strictObject({
    type: z.literal("service"),
    revision,
    namespace: z.string(),
    service: z.string(),
    protected: z.boolean(),
    trafficSplit: trafficSplit.optional(),
  }),
  z.strictObject({
    type: z.literal("sync"),
    revision,
    staleMs: ms.describe("The longest time that this member may be behind the cluster."),
    loads: z
      .record(z.string(), z.record(z.string(), load))
      .optional()
      .describe("By service and id: the load that each instance reported with its last renewal."),
  }),
  z.strictObject({ type: z.literal("goaway"), revision, reconnectInMs: ms }),
] as const;

export const watchEvent = z.discriminatedUnion("type", watchEventKinds).meta({ id: "WatchEvent" });

export const presenceLine = z
  .discriminatedUnion("type", [
    z.strictObject({
      type: z.literal("attached"),
      connection: z.int(),
      attached: z
        .array(z.boolean())
        .describe("In the order of the request. False: no instance is registered with that incarnation."),
    }),
    z
      .strictObject({ type: z.literal("alive") })
      .describe("The reply to each line from the client. With `renewedBy: client` it comes every 15 s."),
    z.strictObject({
      type: z.literal("lost"),
      namespace: z.string(),
      service: z.string(),
      id: z.string(),
      code: z.enum(["not_registered", "superseded"]),
    }),
    z
      .strictObject({ type: z.literal("goaway") })
      .describe("This member is stopping. Connect to another one."),
  ])
  .meta({ id: "PresenceLine" });

export const errorPage = z
  .strictObject({
    code: z.enum(errorCodes),
    title: z.string(),
    status: z.int(),
    retryable: z.boolean(),
    meaning: z.string(),
  })
  .meta({ id: "ErrorPage" });

export const anonymousGrants = z
  .strictObject({
    grants: caller.shape.grants,
    networks: z.array(z.string()).describe("Only clients in these networks get them. Empty for all."),
  })
  .meta({ id: "AnonymousGrants" });

const openAccess = z.strictObject({
  clients: z.int().describe("How many such clients the members remember."),
  connected: z.int().describe("How many of them have a stream or a connection open."),
  noneSince: z.iso
    .datetime()
    .nullable()
    .describe(
      "No such client has come since then: since the last one, or since a member started. Null while one is connected, or if a member did not report.",
    ),
});

export const clientList = z
  .strictObject({
    clients: z.array(
      z.strictObject({
        protocol: z.string().describe("`native`, or the name of a gateway."),
        address: z
          .string()
          .describe(
            "The IP address that the members see. Programs that share it and a token are one client.",
          ),
        token: z
          .string()
          .nullable()
          .describe("The name of its token. `@anonymous` without one, and null if it needs none."),
        tls: z.boolean().optional().describe("Whether it uses TLS. Absent for a protocol without TLS."),
        members: z.array(z.string()).describe("The members that it has used."),
        lastSeenAt: z.iso
          .datetime()
          .describe("Its last request; for a consumer, its last read of the service."),
        subscribed: z
          .boolean()
          .describe(
            "Whether it has a watch, a long poll or a session open; for a consumer, a watch of this service.",
          ),
        reads: z
          .enum(["service", "list"])
          .optional()
          .describe(
            "For a consumer. `list`: it has only fetched many services at once, so it may not call this one.",
          ),
        followsSplit: z
          .enum(["always", "ifNodeClient", "ifWeighted", "never"])
          .optional()
          .describe(
            "For a consumer: whether it follows a traffic split, as far as its protocol tells. `ifWeighted`: if it balances by the listed weights.",
          ),
      }),
    ),
    total: z.int().describe("How many there are without the limit."),
    silentMembers: z
      .array(z.string())
      .describe("The members that did not respond. Their clients are missing."),
    withoutToken: openAccess
      .extend({ instances: z.int().describe("The instances that were registered without a token.") })
      .optional()
      .describe("The clients without a token, while there are anonymous grants."),
    withoutTls: openAccess
      .optional()
      .describe("The clients without TLS at ports that take both, while there is such a port."),
    endingCredentials: z
      .strictObject({
        inUse: z.array(
          z.strictObject({
            token: z.string().describe("The name of the token."),
            reason: z.enum(endingReasons),
            endsAt: z.iso.datetime().nullable().describe("Null if it works until an operator removes it."),
            addresses: z.array(z.string()).describe("The clients that use it."),
          }),
        ),
        completeInMs: z
          .int()
          .nullable()
          .describe(
            "Until then a client that is rarely heard may be missing. Null if a member has not reported.",
          ),
      })
      .optional()
      .describe(
        "The secrets and client certificates that are about to end, while one is in use or being replaced.",
      ),
  })
  .meta({ id: "ClientList" });

export const auditEntry = z
  .strictObject({
    sequence: z.int().describe("Rises with each entry, and with each repeat."),
    at: z.iso.datetime(),
    action: z.enum(auditActions),
    subject: z.string().describe("What was changed. For many keys at once: how their names begin, and `*`."),
    detail: z.string(),
    by: z.string().nullable().describe("The name of the token; null without one."),
    person: person.optional().describe("Set if a login did it."),
    protocol: z
      .string()
      .describe("`native`, the name of a gateway, or `member` for what a member did by itself."),
    address: z.string().describe("The IP address of the client, as the member saw it."),
    member: z.string().describe("The member that took the request."),
    count: z.int().describe("Repeats by one token are one entry. The other fields are about the last one."),
    firstAt: z.iso.datetime().describe("The time of the first one."),
  })
  .meta({ id: "AuditEntry" });

export const auditPage = z.strictObject({ entries: z.array(auditEntry), next: z.string().optional() });

export const quota = z
  .strictObject({
    scope: z.enum(["namespace", "token"]),
    name: z.string(),
    instances: z.int().nullable(),
    bytes: z.int().nullable(),
    used: z.strictObject({ instances: z.int(), bytes: z.int() }),
  })
  .meta({ id: "Quota" });
export const quotas = z.strictObject({ quotas: z.array(quota) });

const bytes = z.int().min(0).describe("The approximate memory that it takes.");
const instances = z.int().min(0);
const account = z.strictObject({ name: z.string(), instances, bytes });
const shares = z.array(z.strictObject({ name: z.string(), count: z.int().min(0), bytes }));

export const usage = z
  .strictObject({
    instanceBytes: bytes,
    keyBytes: bytes,
    historyBytes: bytes.describe("The approximate memory that the histories of all services take."),
    namespaces: z.array(account).describe("With their instances and configurations."),
    tokens: z
      .array(account)
      .describe("With everything that they have stored, also their shares of the pools."),
    pools: z
      .strictObject({
        leases: shares,
        deletedConfigurations: shares,
        emptyServices: shares,
        retainedOverrides: shares,
        idempotencyResults: shares,
      })
      .describe("The tokens that hold most of what all tokens share. Sessions are leases."),
    services: z.array(z.strictObject({ namespace: z.string(), name: z.string(), instances, bytes })),
    keys: z.array(
      z.strictObject({
        store: z.string().describe("`etcd`, `consul`, `zookeeper` or `nacos`."),
        prefix: z.string().describe("The first part of their paths; empty for keys without a slash."),
        keys: z.int(),
        bytes,
      }),
    ),
  })
  .meta({ id: "Usage" });

const timeOrNull = z.iso.datetime().nullable();
const tokenFields = {
  name: z.string(),
  source: z
    .enum(["cluster", "file"])
    .describe("`file`: from `--auth-tokens-file` of this member. The API cannot change it."),
  grants: z.partialRecord(z.enum(accessRights), z.array(z.string())),
  createdAt: timeOrNull,
  lifetimeMs: z.int().nullable(),
  expiresAt: timeOrNull,
  expired: z.boolean(),
  previousExpiresAt: timeOrNull.describe(
    "Until when the secret from before the last rotation works; null if it has ended.",
  ),
};
export const token = z.strictObject(tokenFields).meta({ id: "Token" });
export const tokenWithSecret = z
  .strictObject({
    ...tokenFields,
    token: z.string().optional().describe("The secret, if the member made it. It is shown only now."),
  })
  .meta({ id: "TokenWithSecret" });
export const tokens = z
  .strictObject({ tokens: z.array(token), next: z.string().optional() })
  .meta({ id: "Tokens" });

export const signInIssuers = z.strictObject({ issuers: z.array(z.string()) });
export const signIn = z
  .strictObject({
    url: z.string().describe("The issuer's page, for the browser."),
    pending: z.strictObject({
      issuer: z.string(),
      redirectUrl: z.string(),
      state: z.string(),
      nonce: z.string(),
      verifier: z.string(),
    }),
  })
  .meta({ id: "SignIn" });
const loginFields = {
  person,
  token: z.string().describe("The stored token whose grants it has."),
  expiresAt: time,
};
export const newLogin = z
  .strictObject({
    secret: z.string().describe("Works wherever a token does. It is shown only now."),
    ...loginFields,
    tokens: z.array(z.string()).describe("All tokens that this person may log in as."),
  })
  .meta({ id: "NewLogin" });
export const logins = z
  .strictObject({
    logins: z.array(z.strictObject({ ...loginFields, createdAt: time })),
    next: z.string().optional(),
  })
  .meta({ id: "Logins" });
export const endedLogins = z.strictObject({ person: z.string().describe("The id of the person.") });

const listedKey = z.strictObject({
  key: z.string(),
  bytes: z.int().describe("The size of the value."),
  revision: z.int().describe("The revision of the key's last change."),
  modifiedAt: z.iso.datetime(),
  hasLease: z.boolean().describe("Whether a lease or a session holds the key."),
});
export const keyWithValue = listedKey
  .extend({ value: z.string().optional(), valueBase64: z.string().optional() })
  .meta({ id: "Key" });
export const keyPage = z
  .strictObject({
    keys: z.array(listedKey),
    folders: z.array(z.string()).optional().describe("With `folders=true`: the prefixes of the next level."),
    next: z.string().optional(),
  })
  .meta({ id: "Keys" });
export const keyChanged = z.strictObject({ revision: z.int() }).meta({ id: "KeyChanged" });
