/**
 * The schemas of the responses of our own API. /openapi.json and `types.ts` derive from them. The server does not
 * validate its responses: the compiler checks them, and so do the tests.
 */

import { z } from "zod";
import { endingReasons } from "../base/lib/ending-reasons.ts";
import { accessRights } from "../base/lib/access-token.ts";
import { auditActions } from "../base/lib/audit.ts";
import { errorCodes, errorSubcodes } from "../base/lib/errors.ts";
import { heldCauses, holdCauses } from "../base/lib/hold-causes.ts";
import { weaknessCauses } from "./diagnosis/tolerance.ts";
import type { Code } from "./diagnosis/verdict.ts";

const revision = z
  .int()
  .min(0)
  .describe("The number of the last change to the registry. In an instance, of the last change to it.");
const ms = z.int().min(0);
const time = z.iso.datetime();
const statusName = z
  .enum(["up", "starting", "draining", "down"])
  .describe("Only an instance that is `up` should get calls.");
const memberId = z.string().describe("The id of the member.");
const namespace = z.string().describe("The namespace of the service.");
const service = z.string().describe("The name of the service.");
const instanceId = z.string().describe("The id of the instance, unique within its service.");
const incarnation = z
  .int()
  .describe("Identifies this registration. A process that registers the same id later gets a higher one.");
const changed = z.boolean().describe("False if the instance was like this already.");
const isProtected = z.boolean().describe("The service has held instances, so some of the list may be dead.");
const leavingReason = z.enum(["deregistered", "expired"]).describe("Why the instance left.");
const term = z.int().describe("The Raft term.");
const next = z.string().optional().describe("The `cursor` of the next page. Absent on the last one.");

const port = z.int().min(0).max(65_535);
const load = z.number().min(0).max(1).describe("The share of its capacity that the instance uses.");
const probeKinds = ["http", "tcp", "grpc"] as const;

export const checkState = z
  .strictObject({
    id: z.string().describe("`_service` for the check that the settings of the service give it."),
    name: z.string().optional().describe("A name for people, from a Consul client."),
    kind: z
      .enum([...probeKinds, "ttl", "external"])
      .describe("`ttl` and `external` checks get their results from a client. The members run the others."),
    target: z.string().optional().describe("What the members connect to, without the query."),
    intervalMs: z.int().optional().describe("The time between two probes."),
    ttlMs: z.int().optional().describe("A `ttl` check fails after this time without a report."),
    status: z
      .enum(["passing", "warning", "critical"])
      .describe("A `critical` check takes the instance down."),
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
    kind: z.enum(probeKinds).describe("How the members probe an instance."),
    port: port.optional().describe("Absent for the port of each instance."),
    path: z.string().optional().describe("Without the query."),
    headerNames: z
      .array(z.string())
      .optional()
      .describe("The names of the request's headers. Their values are never shown."),
    grpcService: z.string().optional().describe("The service that a `grpc` check asks about."),
    tls: z.boolean().describe("Whether the probe uses TLS."),
    serverName: z.string().optional().describe("The name that the certificate must have."),
    skipVerify: z.boolean().optional().describe("Whether any certificate is accepted."),
    intervalMs: z.int().describe("The time between two probes."),
    timeoutMs: z.int().describe("A probe fails after this time."),
    successesBeforePassing: z.int().describe("Successes in a row until the check passes."),
    failuresBeforeWarning: z.int().describe("Failures in a row until the check warns."),
    failuresBeforeCritical: z.int().describe("Failures in a row until the check is critical."),
    deregisterAfterMs: z
      .int()
      .optional()
      .describe("An instance is removed when the check has been critical for so long."),
  })
  .describe("The health check for every instance of the service.")
  .meta({ id: "ShownServiceCheck" });

const overridable = {
  weight: z.int().optional().describe("The relative share of the calls."),
  tags: z.array(z.string()).optional().describe("Labels to filter by."),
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
  .describe("Why an overdue instance is still listed, and until when.")
  .meta({ id: "Held" });

export const instance = z
  .strictObject({
    namespace,
    service,
    id: instanceId,
    host: z.string().describe("The host name or IP address at which clients reach it."),
    port: port.describe("The port at which clients reach it."),
    scheme: z
      .string()
      .optional()
      .describe("The URL scheme with which to call it, such as `https` or `grpc`."),
    version: z.string().optional().describe("The version of its program."),
    zone: z.string().optional().describe("Where it runs, such as an availability zone."),
    protocol: z
      .string()
      .optional()
      .describe(
        "How it was registered: `consul`, `etcd`, `zookeeper`, `nacos`, `eureka`, `discovery`, `header`, or `link` for a link's copy. Absent for this API.",
      ),
    weight: z.int().describe("Its relative share of the calls."),
    tags: z.array(z.string()).describe("Labels to filter by."),
    metadata: z.record(z.string(), z.string()).describe("The client's own keys and values."),
    status: statusName,
    statusReason: z
      .string()
      .optional()
      .describe("Why the status is not the declared one: a drain, a health check, or the instance's node."),
    ttlMs: ms.describe("It expires after this time without a renewal."),
    heartbeats: z
      .literal(false)
      .optional()
      .describe("`false`: the instance has no lease, so `ttlMs` has no meaning. Absent otherwise."),
    checks: z.array(checkState).optional().describe("Its health checks, with their results."),
    incarnation,
    revision,
    registeredAt: time.describe("When it registered."),
    suspect: z.literal(true).optional().describe("The instance is held, or its presence connection broke."),
    held: held
      .optional()
      .describe("The instance is overdue, and stays listed because it may still be alive."),
    override: z
      .strictObject({
        ...overridable,
        reason: z.string().describe("Why the operator set it."),
        endsInMs: ms.optional().describe("Time until it ends. Absent if it stays until it is removed."),
      })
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
  .describe("One registered server of a service.")
  .meta({ id: "Instance" });

const expiresInMs = ms.describe("The lease lasts at least this long.");
const renewAfterMs = ms.describe(
  "Send the next renewal after this time: about a third of the TTL, later when the member is busy.",
);

export const registered = z
  .strictObject({
    instance,
    revision,
    created: z.boolean().describe("Whether the id was free."),
    changed,
    renewAfterMs,
  })
  .meta({ id: "Registered" });
export const renewed = z
  .strictObject({
    ttlMs: ms.describe("The full length of the lease."),
    expiresInMs,
    renewAfterMs,
    incarnation,
  })
  .meta({ id: "Renewed" });
export const changedInstance = z
  .strictObject({ instance, revision, changed })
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
          protocol: z.string().describe("`native`, or the name of a gateway."),
          address: z.string().describe("The IP address that the members see."),
          token: z.string().nullable().describe("The name of its token. Null if it needs none."),
          lastSeenAt: time.describe("Its last read of the service."),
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
    polling: polling.optional().describe("Absent if the instance has left meanwhile."),
  })
  .meta({ id: "Drained" });

const errorFields = {
  title: z.string().describe("The code in words."),
  status: z.int().describe("The HTTP status."),
  code: z.enum(errorCodes).describe("The kind of error. Programs should look at this field."),
  retryable: z.boolean().describe("Whether the same request may succeed later, or at another member."),
};

export const problem = z
  .strictObject({
    type: z.string().describe("The path of a page about this code, at any member."),
    ...errorFields,
    subcode: z.enum(errorSubcodes).optional().describe("Tells some errors with the same `code` apart."),
    detail: z.string().describe("What went wrong, for people."),
    outcome: z
      .enum(["none", "not_applied", "unknown"])
      .describe("Whether a write took effect: `not_applied` or `unknown`. `none` for a read."),
    requestId: z.string().describe("The id of the request in the member's log."),
    errors: z
      .array(
        z.strictObject({
          pointer: z.string().describe("A JSON pointer into the body, or the name of a parameter or header."),
          detail: z.string().describe("The rule that the value breaks."),
        }),
      )
      .optional()
      .describe("Everything that is wrong with the request."),
    currentRevision: z.int().optional().describe("With `precondition_failed`: the present revision."),
    retryAfterMs: ms.optional().describe("Wait this long before you retry."),
  })
  .meta({ id: "Problem" });

export const renewalResults = z
  .strictObject({
    results: z
      .array(
        z.discriminatedUnion("ok", [
          z.strictObject({
            ok: z.literal(true).describe("`true`: the lease is renewed."),
            expiresInMs,
            incarnation,
          }),
          z.strictObject({
            ok: z.literal(false).describe("`false`: the lease is not renewed."),
            ...problem.pick({ code: true, detail: true }).shape,
          }),
        ]),
      )
      .describe("In the order of the request."),
    renewAfterMs,
  })
  .meta({ id: "RenewalResults" });

const itemStatus = { status: z.int().describe("The status that a separate request would have had.") };
export const batchResults = z
  .strictObject({
    results: z
      .array(
        // A generated client takes the first alternative whose required fields are present, and Go tries them by name.
        // So an alternative must precede those with a subset of its fields, both here and in the alphabet.
        z.union([
          registered.extend(itemStatus).meta({ id: "BatchRegistered" }),
          renewed.extend(itemStatus).meta({ id: "BatchRenewed" }),
          changedInstance.extend(itemStatus).meta({ id: "BatchRegistrationChanged" }),
          deregistered.extend(itemStatus).meta({ id: "BatchRegistrationRemoved" }),
          problem
            .omit({ requestId: true, errors: true, retryAfterMs: true })
            .extend(itemStatus)
            .meta({ id: "BatchFailed" }),
        ]),
      )
      .describe("In the order of the request."),
    revision,
  })
  .meta({ id: "BatchResults" });

const trafficSplit = z
  .record(z.string(), z.int())
  .describe("The percentage of the calls for each version. The remainder of 100 goes to the other versions.");

export const discovered = z
  .strictObject({
    namespace,
    service,
    revision: z.int().describe("The revision of the service's last change."),
    protected: isProtected,
    trafficSplit: trafficSplit.optional(),
    instances: z.array(instance).describe("The instances that match the filters."),
  })
  .meta({ id: "Discovered" });

const counts = z.strictObject({
  total: z.int().describe("All instances."),
  up: z.int().describe("Instances with the status `up`."),
  starting: z.int().describe("Instances with the status `starting`."),
  draining: z.int().describe("Instances with the status `draining`."),
  down: z.int().describe("Instances with the status `down`."),
  suspect: z.int().describe("Suspect instances, whatever their status."),
  outOfService: z.int().optional().describe("Those of `down` whose status an operator has overridden."),
});

export const services = z
  .strictObject({
    revision,
    services: z
      .array(
        z.strictObject({
          namespace,
          name: service,
          revision: z.int().describe("The revision of the service's last change."),
          instances: counts.describe("The number of its instances, by status."),
          protected: isProtected,
          held: z
            .strictObject({
              instances: z.int().describe("How many are held."),
              causes: z.array(heldCause).describe("Why they are held."),
              lastHeardAt: time.describe("The last sign of life of any of them."),
              leavesAt: time.describe("When the last of them leaves."),
            })
            .optional()
            .describe("Only for a service with held instances."),
          lastInstance: z
            .strictObject({
              id: instanceId,
              reason: leavingReason,
              at: time.describe("When it left."),
              disconnected: z
                .literal(true)
                .optional()
                .describe("Its client did not deregister it: a member did, because its connection ended."),
            })
            .optional()
            .describe("Only for a service without instances: the instance that left last."),
        }),
      )
      .describe("Sorted by name."),
    next,
  })
  .meta({ id: "Services" });

export const namespaces = z
  .strictObject({
    namespaces: z
      .array(
        z.strictObject({
          name: z.string().describe("The name of the namespace."),
          services: z.int().describe("The number of its services."),
          instances: z.int().describe("The number of its instances."),
          unhealthy: z.int().optional().describe("With `health`: how many of its services have a problem."),
        }),
      )
      .describe("Sorted by name."),
    next,
  })
  .meta({ id: "Namespaces" });

const historyEvent = z.strictObject({
  revision: z.int().describe("The revision of the change."),
  at: time.describe("When it happened."),
  type: z.string().describe("What happened, such as `registered`, `status` or `expired`."),
  id: instanceId.optional(),
  incarnation: incarnation.optional(),
  reason: z.string().optional().describe("Why it happened."),
  by: z
    .string()
    .optional()
    .describe("The name of the token. For a login: `PERSON as TOKEN`, with the person's name and id."),
  member: memberId.optional().describe("The member that made the change."),
  lastRenewal: time.optional().describe("For an expired or suspect instance: when it was last heard."),
  host: z
    .string()
    .optional()
    .describe("The instance's host at that time. Events that 1.4.0 has recorded have none."),
  port: z.int().optional().describe("Its port at that time."),
  version: z.string().optional().describe("Its version at that time."),
});

export const history = z
  .strictObject({ events: z.array(historyEvent).describe("The newest first."), next })
  .meta({ id: "History" });
export const recentEvents = z
  .strictObject({
    events: z.array(historyEvent.extend({ service })).describe("The newest first."),
    next,
    forgottenBefore: time
      .optional()
      .describe("Events before this time may be missing, because a service keeps only its newest 200."),
  })
  .meta({ id: "RecentEvents" });

export const leases = z
  .strictObject({ leases: z.record(z.string(), ms).describe("The time left, by id.") })
  .meta({ id: "Leases" });

const person = z
  .strictObject({
    id: z.string().describe("`ISSUER:SUBJECT`. Only this identifies the person."),
    name: z.string().describe("For display, such as an email address. Without one it is the id."),
  })
  .describe("The person who logged in.")
  .meta({ id: "Person" });

export const caller = z
  .strictObject({
    name: z
      .string()
      .nullable()
      .describe("The name of the token, or `@anonymous`. Null if the member asks for no tokens."),
    rights: z.array(z.enum(accessRights)).describe("The rights that the token has on any resource."),
    namespace: z.string().nullable().describe("The only namespace that the token covers; null for all."),
    servicePrefix: z
      .string()
      .nullable()
      .describe("The prefix of the services that the token covers; null for all."),
    grants: z
      .partialRecord(z.enum(accessRights), z.array(z.string()))
      .describe("For each right, the resources that it covers: `[NAMESPACE/]KIND[:PREFIX]`."),
    login: z
      .strictObject({ person, expiresAt: time.describe("When the login ends.") })
      .optional()
      .describe("Set if the secret is a login."),
  })
  .meta({ id: "Caller" });

const slowest = (what: string) =>
  z
    .number()
    .nullable()
    .describe(`The 99th percentile of the time that ${what} took. Null if this step had none.`);

export const activity = z
  .strictObject({
    stepMs: ms.describe("The length of a step."),
    steps: z
      .array(
        z.strictObject({
          registrations: z.int().describe("Registrations in this step."),
          renewals: z.int().describe("Renewals in this step."),
          expiries: z.int().describe("Instances that expired in this step."),
          requests: z.int().describe("Requests in this step."),
          requestMs: slowest("requests"),
          commitMs: slowest("commits"),
        }),
      )
      .describe("The oldest first. The present step is not included."),
    elections: z
      .array(
        z.strictObject({
          at: time.describe("When this member learned of the leader."),
          term,
          leader: memberId.describe("The id of the new leader."),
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
    instances: z
      .array(
        z.strictObject({
          id: instanceId,
          returned: z.boolean().describe("Whether discovery with these filters returns it."),
          reasons: z.array(z.string()).describe("Why, in words."),
          held: held.optional(),
        }),
      )
      .describe("The instances of the service, also those that do not match."),
  })
  .meta({ id: "Explanation" });

export const serviceSettings = z
  .strictObject({
    settings: z
      .strictObject({
        protectionMinInstances: z
          .int()
          .describe("Protection applies to services with at least this many instances."),
        protectionMaxExpiredPercent: z
          .int()
          .describe(
            "At most this share of a service may expire within a window. 100 turns protection off, and the service is then held only for the cluster's own trouble.",
          ),
        protectionWindowMs: ms.describe("The window in which protection counts expiries."),
        protectionHoldMs: ms.describe(
          "How long protection keeps an overdue instance. With the default, it leaves after a minute or its TTL once any instance of the service is heard. Any other value applies exactly. A hold of the namespace lasts no longer than this.",
        ),
        trafficSplit,
        check: shownServiceCheck.optional(),
      })
      .describe("The settings of the service, with defaults filled in."),
    revision,
  })
  .meta({ id: "Settings" });

export const holds = z
  .strictObject({
    mode: z
      .enum(["on", "off", "unavailable"])
      .describe(
        "`off`: by an operator. `unavailable`: a new cluster of 1.4.0 has not had all its members yet.",
      ),
    holds: z
      .array(
        z.strictObject({
          cause: z.enum(holdCauses).describe("Why expiry is held."),
          member: z
            .string()
            .nullable()
            .describe("For the cause `member`: the member that could not take renewals."),
          instances: z
            .int()
            .describe("The overdue instances that it keeps. 0 if it keeps only leases of keys."),
          ageMs: ms.describe("Time since the trouble was first seen."),
          endsInMs: ms.describe("Time until it keeps none of them, if the trouble is over."),
          endsInMsMax: ms.describe("Time until it ends, even if the trouble lasts."),
          namespaces: z
            .array(
              z.strictObject({
                name: z.string().describe("The name of the namespace."),
                instances: z.int().describe("The overdue instances that the hold keeps there."),
                ageMs: ms.describe("Time since the hold began there."),
                endsInMs: ms.describe("Time until the hold keeps none of them."),
              }),
            )
            .optional()
            .describe(
              "The same for each namespace that the token may see. If absent, the hold covers all namespaces.",
            ),
        }),
      )
      .describe("The present holds."),
  })
  .meta({ id: "Holds" });

export const released = z
  .strictObject({
    released: z.array(z.string()).describe("The ids of the instances that were held, and are released now."),
    revision,
  })
  .meta({ id: "Released" });

const busiest = z
  .strictObject({
    name: z.string().describe("The name of the token, or the IP address."),
    percent: z.int().describe("Its share of all requests."),
  })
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

const memberSetup = z.strictObject({
  tokens: z.boolean().describe("Whether it asks for tokens."),
  tokenFile: z
    .strictObject({
      tokens: z.int().describe("How many tokens the file has."),
      hash: z.string().describe("Covers the names, grants and issuers in the file, and no secret."),
      secretsHash: z
        .string()
        .optional()
        .describe(
          "Covers the secrets of all its tokens together. Only for a token that may operate `cluster`. Members of 1.4.0 leave it out.",
        ),
    })
    .optional()
    .describe("The token file that is in use. Only for a token that may read `cluster`."),
  gateways: z.array(z.string()).describe("The gateways that its options turn on."),
});

const leaderId = z.string().nullable().describe("The id of the leader. Null if this member knows none.");
const appliedIndex = z.int().describe("The last log entry that this member has applied.");

const weaknesses = z.array(
  z.strictObject({
    member: memberId.describe("The member that does not count, or that cannot open a new connection."),
    peer: memberId
      .nullable()
      .describe("The member that it cannot connect to. Null if the weakness is its own."),
    cause: z.enum(weaknessCauses).describe("Why. `unknown`: it has not been tried yet."),
    detail: z.string().describe("The same in words."),
  }),
);

const memberChecks = z.array(
  z.strictObject({
    name: z.string().describe("What is checked."),
    ok: z.boolean().describe("Whether the check passes."),
    detail: z.string().describe("What is wrong, and what to do."),
    code: (z.string() as z.ZodType<Code>)
      .optional()
      .describe("What is wrong, as in `rollcall doctor -o json`."),
    member: memberId.optional().describe("The member that has the problem, if the check itself is ok."),
  }),
);

export const cluster = z
  .strictObject({
    clusterId: z.string().describe("The id of the cluster. A restore makes a new one."),
    member: memberId.describe("The id of the responding member."),
    leader: leaderId,
    term,
    commitIndex: z.int().describe("The last log entry that this member knows to be committed."),
    appliedIndex,
    revision,
    quorum: z.int().describe("How many voters form a majority."),
    failuresTolerated: z
      .int()
      .describe(
        "If any voters of this number die now, and every connection must be opened again, writes go on. What is not known does not count.",
      ),
    weaknesses: weaknesses.describe(
      "Why the cluster tolerates fewer failures than its size allows. For a learner, it lists only the connections that fail.",
    ),
    members: z
      .array(
        z.strictObject({
          id: memberId,
          role: z.enum(["leader", "follower", "learner", "recovering"]).describe("Its present role in Raft."),
          voter: z.boolean().describe("Whether it counts for the quorum."),
          canStop: z
            .boolean()
            .describe(
              "Whether writes go on if it is stopped now, and every connection must be opened again.",
            ),
          clientUrl: z.string().describe("Where clients reach it."),
          peerUrl: z.string().describe("Where the other members reach it."),
          reachable: z
            .boolean()
            .describe("Whether the leader reaches it. Always true for the responding member."),
          lastContactMs: z.int().nullable().describe("Time since it was last heard. Null while unknown."),
          matchIndex: z
            .int()
            .nullable()
            .describe("The last log entry that it is known to have. Null while unknown."),
          appliedIndex: z
            .int()
            .nullable()
            .describe("The last log entry that it has applied. Null while unknown."),
          version: z.string().nullable().describe("Its release of Rollcall. Null while unknown."),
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
      )
      .describe("All members, also learners."),
    checks: memberChecks.describe(
      "The checks of the responding member, as in /readyz. `detail` says what is wrong and what to do. A check that is ok may have one too.",
    ),
    restoredFrom: z
      .string()
      .optional()
      .describe(
        "The id of the cluster whose state this one began with. Absent if it began empty, or was restored before 1.4.",
      ),
    platform: z
      .enum(["kubernetes", "container", "systemd"])
      .optional()
      .describe("Where the responding member runs. Absent if that is not known."),
    expiry: holds.optional().describe("As in /v1/holds."),
    requests: recentRequests
      .optional()
      .describe("At the responding member. Only for a token that may read `cluster`."),
    setup: memberSetup.optional().describe("Of the responding member."),
    asked: z
      .array(
        z.strictObject({
          member: memberId,
          findings: z
            .strictObject({
              checks: memberChecks.describe("Its checks."),
              weaknesses: weaknesses.describe("The results of its probes. Empty without `Rollcall-Probe`."),
              setup: memberSetup.optional().describe("Its tokens and gateways."),
            })
            .nullable()
            .describe("What it says about itself. Null if it did not respond."),
        }),
      )
      .optional()
      .describe("The other members that the header `Rollcall-Ask` names."),
  })
  .meta({ id: "Cluster" });

export const leader = z.strictObject({ leader: leaderId, term }).meta({ id: "Leader" });
export const compacted = z
  .strictObject({ index: z.int().describe("The last log entry that the snapshot covers.") })
  .meta({ id: "Compacted" });
export const stateHash = z
  .strictObject({
    member: memberId,
    appliedIndex,
    revision,
    hash: z.string().describe("The same at all members with the same `appliedIndex`."),
  })
  .meta({ id: "StateHash" });

/** The field that tells the alternatives of a union apart. */
function typeField<const Type extends string>(type: Type, meaning: string): z.ZodLiteral<Type> {
  return z.literal(type).describe(`\`${type}\`: ${meaning}`);
}

const watchEventKinds = [
  z
    .strictObject({
      type: typeField("snapshot", "replaces all that the client knows of the watched services."),
      revision,
      services: z.record(z.string(), z.array(instance)).describe("The instances, by service."),
      trafficSplits: z.record(z.string(), trafficSplit).optional().describe("By service."),
    })
    .meta({ id: "SnapshotEvent" }),
  z
    .strictObject({ type: typeField("put", "an instance is new or changed."), revision, instance })
    .meta({ id: "PutEvent" }),
  z
    .strictObject({
      type: typeField("delete", "an instance is gone."),
      revision,
      namespace,
      service,
      id: instanceId,
      reason: leavingReason,
    })
    .meta({ id: "DeleteEvent" }),
  z
    .strictObject({
      type: typeField("service", "the protection or the settings of a service have changed."),
      revision,
      namespace,
      service,
      protected: isProtected,
      trafficSplit: trafficSplit.optional(),
    })
    .meta({ id: "ServiceEvent" }),
  z
    .strictObject({
      type: typeField("sync", "the client has every change up to this revision."),
      revision,
      staleMs: ms.describe("The longest time that this member may be behind the cluster."),
      loads: z
        .record(z.string(), z.record(z.string(), load))
        .optional()
        .describe("By service and id: the load that each instance reported with its last renewal."),
    })
    .meta({ id: "SyncEvent" }),
  z
    .strictObject({
      type: typeField("goaway", "connect to another member."),
      revision,
      reconnectInMs: ms.describe("Wait this long before you connect."),
    })
    .meta({ id: "GoawayEvent" }),
] as const;

export const watchEvent = z.discriminatedUnion("type", watchEventKinds).meta({ id: "WatchEvent" });

export const presenceLine = z
  .discriminatedUnion("type", [
    z.strictObject({
      type: typeField("attached", "the first line of the response."),
      connection: z.int().describe("The number of this connection."),
      attached: z
        .array(z.boolean())
        .describe("In the order of the request. False: no instance is registered with that incarnation."),
    }),
    z.strictObject({
      type: typeField(
        "alive",
        "the reply to each line from the client. With `renewedBy: client` it comes every 15 s.",
      ),
    }),
    z.strictObject({
      type: typeField("lost", "a registration is over."),
      namespace,
      service,
      id: instanceId,
      code: z
        .enum(["not_registered", "superseded"])
        .describe("`not_registered`: register again. `superseded`: another process has the id, so stop."),
    }),
    z.strictObject({ type: typeField("goaway", "connect to another member.") }),
  ])
  .meta({ id: "PresenceLine" });

export const errorPage = z
  .strictObject({
    ...errorFields,
    meaning: z.string().describe("What the error means, and what to do."),
  })
  .meta({ id: "ErrorPage" });

export const anonymousGrants = z
  .strictObject({
    grants: caller.shape.grants,
    networks: z.array(z.string()).describe("Only clients in these networks get them. Empty for all."),
  })
  .meta({ id: "AnonymousGrants" });

const openAccess = z.strictObject({
  clients: z.int().describe("The number of these clients that the members remember."),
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
    clients: z
      .array(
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
              "For a consumer: whether it follows a traffic split, as far as its protocol and its user agent tell. `ifWeighted`: if it balances by the listed weights.",
            ),
        }),
      )
      .describe("The clients that the members remember."),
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
        inUse: z
          .array(
            z.strictObject({
              token: z.string().describe("The name of the token."),
              reason: z.enum(endingReasons).describe("Why it is about to end."),
              endsAt: z.iso.datetime().nullable().describe("Null if it works until an operator removes it."),
              addresses: z.array(z.string()).describe("The clients that use it."),
            }),
          )
          .describe("The secrets and certificates that clients still use."),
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
    at: z.iso.datetime().describe("When it was done."),
    action: z.enum(auditActions).describe("What was done."),
    subject: z.string().describe("What was changed. For many keys at once: how their names begin, and `*`."),
    detail: z.string().describe("More about the change, in words."),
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

export const auditPage = z.strictObject({ entries: z.array(auditEntry).describe("The newest first."), next });

export const quota = z
  .strictObject({
    scope: z.enum(["namespace", "token"]).describe("Whether it limits a namespace or a token."),
    name: z.string().describe("The name of the namespace or the token."),
    instances: z.int().nullable().describe("The maximum number of instances. Null for no limit."),
    bytes: z
      .int()
      .nullable()
      .describe("The maximum bytes of instances, keys and configurations together. Null for no limit."),
    used: z
      .strictObject({
        instances: z.int().describe("The number of instances."),
        bytes: z.int().describe("The bytes of instances, keys and configurations together."),
      })
      .describe("What is stored now."),
  })
  .meta({ id: "Quota" });
export const quotas = z.strictObject({ quotas: z.array(quota).describe("Sorted by scope and name.") });

const bytes = z.int().min(0).describe("The approximate memory that it takes.");
const instances = z.int().min(0).describe("The number of its instances.");
const account = z.strictObject({
  name: z.string().describe("The name of the namespace or the token."),
  instances,
  bytes,
});
const shares = z.array(
  z.strictObject({
    name: z.string().describe("The name of the token."),
    count: z.int().min(0).describe("How many entries it has."),
    bytes,
  }),
);

export const usage = z
  .strictObject({
    instanceBytes: bytes.describe("The approximate memory that all instances take."),
    keyBytes: bytes.describe("The approximate memory that all keys take."),
    historyBytes: bytes.describe("The approximate memory that the histories of all services take."),
    namespaces: z.array(account).describe("With their instances and configurations."),
    tokens: z
      .array(account)
      .describe("With everything that they have stored, also their shares of the pools."),
    pools: z
      .strictObject({
        leases: shares.describe("Leases of keys, and sessions."),
        deletedConfigurations: shares.describe("Deleted configurations that can be restored."),
        emptyServices: shares.describe("Services without instances."),
        retainedOverrides: shares.describe("Overrides of instances that have left."),
        idempotencyResults: shares.describe("Results that are kept for an `Idempotency-Key`."),
      })
      .describe("The tokens that hold most of what all tokens share. Sessions are leases."),
    services: z
      .array(z.strictObject({ namespace, name: service, instances, bytes }))
      .describe("The largest services."),
    keys: z
      .array(
        z.strictObject({
          store: z.string().describe("`etcd`, `consul`, `zookeeper` or `nacos`."),
          prefix: z.string().describe("The first part of their paths; empty for keys without a slash."),
          keys: z.int().describe("The number of keys."),
          bytes,
        }),
      )
      .describe("The largest prefixes of keys."),
  })
  .meta({ id: "Usage" });

const timeOrNull = z.iso.datetime().nullable();
const tokenFields = {
  name: z.string().describe("The name of the token."),
  source: z
    .enum(["cluster", "file"])
    .describe("`file`: from `--auth-tokens-file` of this member. The API cannot change it."),
  grants: caller.shape.grants,
  createdAt: timeOrNull.describe("When it was made. Null for a token from a file."),
  lifetimeMs: z.int().nullable().describe("How long each of its secrets works. Null for no limit."),
  expiresAt: timeOrNull.describe("When it expires. Null if it never does."),
  expired: z.boolean().describe("Whether it has expired."),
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
  .strictObject({ tokens: z.array(token).describe("Sorted by name."), next })
  .meta({ id: "Tokens" });

export const signInIssuers = z.strictObject({
  issuers: z.array(z.string()).describe("The names of the issuers."),
});
export const signIn = z
  .strictObject({
    url: z.string().describe("The issuer's page, for the browser."),
    pending: z
      .strictObject({
        issuer: z.string().describe("The name of the issuer."),
        redirectUrl: z.string().describe("Where the issuer sends the browser back."),
        state: z.string().describe("Ties the issuer's response to this sign-in."),
        nonce: z.string().describe("Ties the ID token to this sign-in."),
        verifier: z.string().describe("The PKCE code verifier."),
      })
      .describe("Keep it secret, and send it as `signIn` to `POST /v1/login`."),
  })
  .meta({ id: "SignIn" });
const loginFields = {
  person,
  token: z.string().describe("The stored token whose grants it has."),
  expiresAt: time.describe("When the login ends."),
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
    logins: z
      .array(z.strictObject({ ...loginFields, createdAt: time.describe("When the person logged in.") }))
      .describe("The oldest first."),
    next,
  })
  .meta({ id: "Logins" });
export const endedLogins = z.strictObject({ person: z.string().describe("The id of the person.") });

const listedKey = z.strictObject({
  key: z.string().describe("The key, or the path of a ZooKeeper node. `\\xNN` stands for a byte."),
  bytes: z.int().describe("The size of the value."),
  revision: z.int().describe("The revision of the key's last change."),
  modifiedAt: z.iso.datetime().describe("The time of the key's last change."),
  hasLease: z.boolean().describe("Whether a lease or a session holds the key."),
});
export const keyWithValue = listedKey
  .extend({
    value: z.string().optional().describe("The value, if it is UTF-8."),
    valueBase64: z.string().optional().describe("The value, if it is not UTF-8."),
  })
  .meta({ id: "Key" });
export const keyPage = z
  .strictObject({
    keys: z.array(listedKey).describe("The keys, without their values."),
    folders: z.array(z.string()).optional().describe("With `folders=true`: the prefixes of the next level."),
    next,
  })
  .meta({ id: "Keys" });
const wellFormed = z.string().refine((text) => text.isWellFormed(), "must be valid Unicode");
export const aclEntry = z
  .strictObject({
    permissions: z.int32().describe("The sum of read 1, write 2, create 4, delete 8 and admin 16."),
    scheme: wellFormed.describe("`world`, `digest`, `ip` or `token`."),
    id: wellFormed.describe("The identity within the scheme."),
  })
  .meta({ id: "AclEntry" });
export const exportedKey = z
  .strictObject({
    key: wellFormed.min(1, "must not be empty").describe(listedKey.shape.key.description!),
    valueBase64: z.base64("must be Base64").describe("The value."),
    flags: z
      .string()
      .regex(/^(?:0|[1-9]\d{0,19})$/, "must be a decimal number")
      .optional()
      .describe("Consul's flags, as a decimal number of 64 bits. Absent for 0."),
    acl: z
      .array(aclEntry)
      .min(1, "must not be empty")
      .optional()
      .describe("The ACL of a ZooKeeper node. Absent for an open node."),
    isContainer: z.boolean().optional().describe("Whether the ZooKeeper node is a container."),
    isNull: z.boolean().optional().describe("Whether the ZooKeeper node has null as its data."),
  })
  .meta({ id: "ExportedKey" });
export const keyExport = z
  .strictObject({
    keys: z.array(exportedKey).describe("The persistent keys."),
    ephemeral: z
      .int()
      .describe("The number of keys that this page leaves out, because they end with a lease or a session."),
    next,
  })
  .meta({ id: "KeyExport" });
const importedKey = z
  .strictObject({
    outcome: z
      .enum(["created", "replaced", "unchanged", "different", "ephemeral"])
      .describe("With `different` and `ephemeral`, such a key exists, and was not replaced."),
    missingParent: z
      .string()
      .optional()
      .describe("In a dry run: the ZooKeeper node that must be created first."),
  })
  .meta({ id: "ImportedKey" });
export const keyImport = z
  .strictObject({ results: z.array(importedKey).describe("One for each key, in the same order.") })
  .meta({ id: "KeyImport" });
export const keyChanged = z
  .strictObject({ revision: z.int().describe("The revision of the change.") })
  .meta({ id: "KeyChanged" });
