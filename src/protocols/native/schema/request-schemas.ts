/**
 * The schemas of all request bodies, with their limits and defaults, and functions that turn a checked body
 * into the registry's types. Responses are in api/schemas.ts, and query parameters in parameters.ts.
 */

import { z } from "zod";
import { sumOf } from "../../../base/lib/traffic-split.ts";
import type { Patch } from "../../../state/registry/commands.ts";
import { releasedMax } from "../../../base/lib/hold-causes.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { drainEnds, type ServiceSettings } from "../../../state/registry/model.ts";
import { changes, declaration, session, tags, version, weight } from "../../../serving/input/registration.ts";
import { orders } from "../../../serving/reads/ordering.ts";
import { namespaceParameter } from "../../../serving/listeners/http/parameters.ts";
import { timeouts } from "../../../serving/limits.ts";
import {
  counter,
  integer,
  listOf,
  load,
  memberUrl,
  name,
  oneOf,
  serviceName,
  status,
  strict,
  text,
} from "../../../serving/input/schema-parts.ts";
import { monitoring, serviceCheck, toProbe } from "./checks.ts";

const incarnation = counter.describe("Refuse with `superseded` if a newer registration holds the id.");
const ifRevision = counter.describe("Only if the instance has this revision.");

export const instanceRegistration = strict({
  ...declaration,
  ...monitoring,
  session: session.optional(),
}).meta({
  id: "Registration",
});
export const instancePatch = strict(changes).meta({
  id: "InstancePatch",
});
export const renewal = strict({
  incarnation: incarnation.optional(),
  status: status.optional(),
  load: load.optional(),
}).meta({
  id: "Renewal",
});

const key = {
  namespace: namespaceParameter,
  service: serviceName.describe("The name of the service."),
  id: serviceName.describe("The id of the instance."),
};

const op = <Name extends string>(name: Name) =>
  z.literal(name).describe("The kind of operation. `register` needs `host` and `port`.");

export const renewals = strict({
  renewals: listOf(
    strict({ ...key, incarnation: incarnation.optional(), load: load.optional() }),
    0,
    registryLimits.renewalsPerRequest,
  ).describe("The instances to renew."),
}).meta({ id: "Renewals" });

export const batch = strict({
  operations: listOf(
    z.discriminatedUnion(
      "op",
      [
        strict({
          op: op("register"),
          ...key,
          ...declaration,
          ...monitoring,
          session: session.optional(),
          ifAbsent: z
            .boolean({ error: "must be true or false" })
            .default(false)
            .describe("Only if the id is free."),
          ifRevision: ifRevision.optional(),
        }),
        strict({
          op: op("patch"),
          ...key,
          ...changes,
          incarnation: incarnation.optional(),
          ifRevision: ifRevision.optional(),
        }),
        strict({ op: op("deregister"), ...key, incarnation: incarnation.optional() }),
        strict({
          op: op("renew"),
          ...key,
          incarnation: incarnation.optional(),
          status: status.optional(),
        }),
      ],
      {
        error: (issue) =>
          issue.code === "invalid_union"
            ? "must be one of register, patch, deregister, renew"
            : "must be an object",
      },
    ),
    0,
    registryLimits.operationsPerBatch,
  ).describe("Applied in order. An operation that fails does not stop the others."),
}).meta({ id: "Batch" });

export const override = strict({
  weight: weight.optional(),
  tags: tags.optional(),
  status: status.optional(),
  reason: text(registryLimits.reasonChars).describe("Why you set it. Others see this on the instance."),
  endsInMs: integer(1, registryLimits.overrideEndsInMsMax, "milliseconds")
    .optional()
    .describe("The override ends after this time. Without it, it stays until it is removed."),
})
  .refine(({ weight, tags, status }) => weight !== undefined || tags !== undefined || status !== undefined, {
    error: "must set at least one of weight, tags and status",
  })
  .meta({ id: "OverrideRequest" });

export const drainRequest = strict({
  reason: text(registryLimits.reasonChars).optional().describe("Shown as the instance's `statusReason`."),
  until: oneOf(drainEnds)
    .optional()
    .describe(
      "When the drain ends. With `undrain`, the default, only a `DELETE` of the drain ends it. With `restart`, it also ends with the instance's process, as a deployment needs it.",
    ),
  waitMs: integer(0, timeouts.writeMsMax, "milliseconds")
    .default(timeouts.writeMsDefault)
    .describe("The longest wait for consumers to get the change."),
  waitForPolls: z
    .boolean()
    .default(false)
    .describe("Within `waitMs`, also wait for the consumers that poll."),
}).meta({ id: "DrainRequest" });

export const presence = strict({
  instances: listOf(
    strict({ ...key, incarnation: counter.describe("From the response to its registration.") }),
    1,
    registryLimits.operationsPerBatch,
  ).describe("The instances that this connection keeps registered."),
  lingerMs: integer(0, registryLimits.lingerMsMax, "milliseconds")
    .default(2_000)
    .describe(
      "How long the instances stay registered after the connection breaks, unless a new one replaces it.",
    ),
  renewedBy: oneOf(["member", "client"])
    .default("member")
    .describe(
      "`client`: the request may end after this line, and the client sends its renewals itself. The member only watches for the end of the connection " +
        "then. Use it behind proxies, because many buffer a streaming request body.",
    ),
}).meta({ id: "Presence" });

const splitRule = `must be an object of at most ${registryLimits.splitVersions} versions, each with a percentage`;
const trafficSplit = z
  .record(version, integer(0, 100), {
    error: (issue) => (issue.code === "invalid_key" ? undefined : splitRule),
  })
  .refine((shares) => Object.keys(shares).length <= registryLimits.splitVersions, { error: splitRule })
  .refine((shares) => sumOf(Object.entries(shares)) <= 100, {
    error: "must have percentages that are at most 100 together",
  })
  .meta({ maxProperties: registryLimits.splitVersions })
  .describe(
    "The percentage of the calls for each version of the instances. It replaces the whole split; `{}` ends it. The remainder of 100 goes to the other versions.",
  );

export const release = strict({
  ids: listOf(serviceName, 1, releasedMax).describe("The ids of the instances."),
});

export const settingsChange = strict({
  protectionMinInstances: integer(0, registryLimits.protectionMinInstancesMax)
    .optional()
    .describe("Protection applies to services with at least this many instances."),
  protectionMaxExpiredPercent: integer(0, 100)
    .optional()
    .describe("At most this share of a service may expire within a window. 100 turns protection off."),
  protectionWindowMs: integer(
    registryLimits.protectionWindowMsMin,
    registryLimits.protectionWindowMsMax,
    "milliseconds",
  )
    .optional()
    .describe("The window in which protection counts expiries."),
  protectionHoldMs: integer(
    registryLimits.protectionHoldMsMin,
    registryLimits.protectionHoldMsMax,
    "milliseconds",
  )
    .optional()
    .describe("How long protection keeps an overdue instance."),
  trafficSplit: trafficSplit.optional(),
  ifTrafficSplit: trafficSplit
    .optional()
    .describe("Refuse with `precondition_failed` unless this is the present split. `{}` stands for none."),
  check: serviceCheck
    .nullable()
    .optional()
    .describe(
      "A health check for every instance of the service, whatever its protocol; `null` removes it. Needs the right `check`.",
    ),
}).meta({ id: "SettingsChange" });

export const newMember = strict({
  id: name.describe("The `--id` of the new member."),
  peerUrl: memberUrl.describe("Where the other members reach it."),
  clientUrl: memberUrl.describe("Where clients reach it."),
}).meta({
  id: "NewMember",
});
export const leadership = strict({
  to: name.optional().describe("The id of the new leader. Default: the voter with the most complete log."),
}).meta({ id: "LeadershipTransfer" });

/** What `order=` may be. */
export const order = oneOf(orders);

export type InstancePatch = z.output<typeof instancePatch>;
export type BatchOperation = z.output<typeof batch>["operations"][number];

/** An instance in a body is in the namespace of the token, unless it names another. */
export function inNamespace<Key extends { readonly namespace?: string | undefined }>(
  caller: { readonly namespace: string },
  key: Key,
): Key & { readonly namespace: string } {
  return { ...key, namespace: key.namespace ?? caller.namespace };
}

export function toChanges(body: InstancePatch): Patch["changes"] {
  const { host, port, scheme, version, zone, weight, tags, metadata, status, ttlMs } = body;
  return withoutUndefined({
    host,
    port,
    scheme,
    version,
    zone,
    weight,
    tags,
    metadata: metadata && Object.entries(metadata),
    status,
    ttlMs,
  });
}

export function toSettings(
  body: Omit<z.output<typeof settingsChange>, "ifTrafficSplit">,
): Partial<ServiceSettings> {
  return withoutUndefined({
    ...body,
    trafficSplit: body.trafficSplit && Object.entries(body.trafficSplit),
    check: body.check && toProbe(body.check),
  });
}

/** zod leaves undefined where a field is absent. The registry's types do not allow that. */
type Present<T> = { [Field in keyof T]?: Exclude<T[Field], undefined> };

function withoutUndefined<T extends object>(value: T): Present<T> {
  return Object.fromEntries(Object.entries(value).filter(([, field]) => field !== undefined)) as Present<T>;
}
