/**
 * The schemas of all request bodies, with their limits and defaults, and functions that turn a checked body
 * into the registry's types. Responses are in api/schemas.ts, and query parameters in parameters.ts.
 */

import { z } from "zod";
import { sumOf } from "../../../base/lib/traffic-split.ts";
import type { Patch } from "../../../state/registry/commands.ts";
import { releasedMax } from "../../../base/lib/hold-causes.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import type { ServiceSettings } from "../../../state/registry/model.ts";
import { changes, declaration, session, tags, version, weight } from "../../../serving/input/registration.ts";
import { orders } from "../../../serving/ordering.ts";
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
  incarnation: counter.optional(),
  status: status.optional(),
  load: load.optional(),
}).meta({
  id: "Renewal",
});

const key = { namespace: namespaceParameter, service: serviceName, id: serviceName };

export const renewals = strict({
  renewals: listOf(
    strict({ ...key, incarnation: counter.optional(), load: load.optional() }),
    0,
    registryLimits.renewalsPerRequest,
  ),
}).meta({ id: "Renewals" });

export const batch = strict({
  operations: listOf(
    z.discriminatedUnion(
      "op",
      [
        strict({
          op: z.literal("register"),
          ...key,
          ...declaration,
          ...monitoring,
          session: session.optional(),
          ifAbsent: z.boolean({ error: "must be true or false" }).default(false),
          ifRevision: counter.optional(),
        }),
        strict({
          op: z.literal("patch"),
          ...key,
          ...changes,
          incarnation: counter.optional(),
          ifRevision: counter.optional(),
        }),
        strict({ op: z.literal("deregister"), ...key, incarnation: counter.optional() }),
        strict({
          op: z.literal("renew"),
          ...key,
          incarnation: counter.optional(),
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
  ),
}).meta({ id: "Batch" });

export const override = strict({
  weight: weight.optional(),
  tags: tags.optional(),
  status: status.optional(),
  reason: text(registryLimits.reasonChars),
  endsInMs: integer(1, registryLimits.overrideEndsInMsMax, "milliseconds")
    .optional()
    .describe("The override ends after this time. Without it, it stays until it is removed."),
})
  .refine(({ weight, tags, status }) => weight !== undefined || tags !== undefined || status !== undefined, {
    error: "must set at least one of weight, tags and status",
  })
  .meta({
    id: "Override",
  });

export const drainRequest = strict({
  reason: text(registryLimits.reasonChars).optional(),
  waitMs: integer(0, timeouts.writeMsMax, "milliseconds").default(timeouts.writeMsDefault),
  waitForPolls: z
    .boolean()
    .default(false)
    .describe("Within `waitMs`, also wait for the consumers that poll."),
}).meta({ id: "DrainRequest" });

export const presence = strict({
  instances: listOf(strict({ ...key, incarnation: counter }), 1, registryLimits.operationsPerBatch),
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
  protectionMinInstances: integer(0, registryLimits.protectionMinInstancesMax).optional(),
  protectionMaxExpiredPercent: integer(0, 100).optional(),
  protectionWindowMs: integer(
    registryLimits.protectionWindowMsMin,
    registryLimits.protectionWindowMsMax,
    "milliseconds",
  ).optional(),
  protectionHoldMs: integer(
    registryLimits.protectionHoldMsMin,
    registryLimits.protectionHoldMsMax,
    "milliseconds",
  ).optional(),
  trafficSplit: trafficSplit.optional(),
  check: serviceCheck
    .nullable()
    .optional()
    .describe(
      "A health check for every instance of the service, whatever its protocol; `null` removes it. Needs the right `check`.",
    ),
}).meta({ id: "SettingsChange" });

export const newMember = strict({ id: name, peerUrl: memberUrl, clientUrl: memberUrl }).meta({
  id: "NewMember",
});
export const leadership = strict({ to: name.optional() }).meta({ id: "LeadershipTransfer" });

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

export function toSettings(body: z.output<typeof settingsChange>): Partial<ServiceSettings> {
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
