/**
 * The schemas of all answers, for /openapi.json. Answers are made by render.ts and not checked while serving;
 * instead the tests check every answer that they get.
 */

import { z } from "zod";
import { accessRights } from "../base/lib/access-token.ts";
import { errorCodes } from "../base/lib/errors.ts";
import { instanceStatuses } from "../state/registry/model.ts";
import { load } from "../serving/input/schema-parts.ts";
import { checkState, shownServiceCheck } from "../protocols/native/schema/checks.ts";

const revision = z
  .int()
  .min(0)
  .describe("The number of the last change to the registry. In an instance, of the last change to it.");
const ms = z.int().min(0);
const time = z.iso.datetime().describe("RFC 3339, UTC.");
const statusName = z.enum(instanceStatuses);
const memberId = z.string();

const overridable = {
  weight: z.int().optional(),
  tags: z.array(z.string()).optional(),
  status: statusName.optional(),
};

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
    suspect: z
      .literal(true)
      .optional()
      .describe(
        "The instance's lease expired or a check is silent, and mass-expiry protection keeps it; or its presence connection broke.",
      ),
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

export const drained = z
  .strictObject({
    revision,
    propagated: z.boolean(),
    waitingFor: z
      .array(memberId)
      .optional()
      .describe("Members that still have watches without the change, or that could not be asked."),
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
    protected: z
      .boolean()
      .describe("Too many instances expired at once, so protection keeps the others for a while."),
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
        lastInstance: z
          .strictObject({ id: z.string(), reason: z.enum(["deregistered", "expired"]), at: time })
          .optional()
          .describe("Only for a service without instances: the instance that left last."),
      }),
    ),
    next,
  })
  .meta({ id: "Services" });

export const namespaces = z
  .strictObject({
    namespaces: z.array(z.strictObject({ name: z.string(), services: z.int(), instances: z.int() })),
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
  by: z.string().optional(),
  member: memberId.optional(),
  lastRenewal: time.optional().describe("For an expiry: when the lease was last renewed."),
});

export const history = z.strictObject({ events: z.array(historyEvent), next }).meta({ id: "History" });
export const recentEvents = z
  .strictObject({ events: z.array(historyEvent.extend({ service: z.string() })), next })
  .meta({ id: "RecentEvents" });

export const leases = z
  .strictObject({ leases: z.record(z.string(), ms).describe("The time left, by id.") })
  .meta({ id: "Leases" });

export const caller = z
  .strictObject({
    name: z.string().nullable().describe("The name of the token; null without tokens."),
    rights: z.array(z.enum(accessRights)),
    namespace: z.string().nullable().describe("The only namespace that the token covers; null for all."),
    servicePrefix: z
      .string()
      .nullable()
      .describe("The prefix of the services that the token covers; null for all."),
    grants: z
      .partialRecord(z.enum(accessRights), z.array(z.string()))
      .describe("For each right, the resources that it covers: `[NAMESPACE/]KIND[:PREFIX]`."),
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
      z.strictObject({ id: z.string(), returned: z.boolean(), reasons: z.array(z.string()) }),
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
        .describe("At most this share of a service may expire within a window. 100 turns protection off."),
      protectionWindowMs: ms,
      protectionHoldMs: ms.describe("How long protection keeps an instance whose lease has expired."),
      trafficSplit,
      check: shownServiceCheck.optional(),
    }),
    revision,
  })
  .meta({ id: "Settings" });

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
      }),
    ),
    checks: z
      .array(
        z.strictObject({
          name: z.string(),
          ok: z.boolean(),
          detail: z.string(),
          code: z.string().optional().describe("What is wrong, as in `rollcall doctor -o json`."),
          member: memberId.optional().describe("The member that has the problem, if the check itself is ok."),
        }),
      )
      .describe(
        "The checks of the responding member, as in /readyz. `detail` says what is wrong and what to do. A check that is ok may have one too.",
      ),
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
