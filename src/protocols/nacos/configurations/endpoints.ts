/** Configurations in our own API, for the console and the command line. They work without `--nacos-listen`. */

import { z } from "zod";
import type {
  Configuration,
  ConfigurationList,
  ConfigurationName,
  ImportPreview,
  ImportResult,
  ListenerList,
} from "../../../api/configurations.ts";
import { partlyApplied, RollcallError } from "../../../base/lib/errors.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { body, noBody, readBytes, type BodyRule } from "../../../serving/listeners/http/body.ts";
import { read, write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import {
  flagParameter,
  integerParameter,
  namespaceParameter,
} from "../../../serving/listeners/http/parameters.ts";
import type { KeyspaceView } from "../../../state/keyspace/view.ts";
import type { ConfigurationName as FullName } from "../../../state/keyspace/configuration-keys.ts";
import type { Caller } from "../../../serving/contract.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { integer, oneOf, serviceName, strict, text } from "../../../serving/input/schema-parts.ts";
import { progressOf, repeatIdOf } from "../../../serving/writes/repeats.ts";
import { policies } from "../../../serving/policy.ts";
import { archiveBytesMax, readPublication } from "./fields.ts";
import * as configurations from "./configurations.ts";
import { previewImport } from "./import-preview.ts";
import { listenersOf } from "../listeners/listener-list.ts";

const path = "/v1/configurations/{group}/{dataId}";
const params = { group: serviceName, dataId: serviceName };
const query = { namespace: namespaceParameter };
const search = text(512, 0).default("").describe("Words that the group or the data id must contain.");
const md5 = text(32).optional().describe("Only if the present content has this MD5.");
const revisionRule = "Only if this is the `revision` of the configuration.";
const revisionParameter = integerParameter(1, Number.MAX_SAFE_INTEGER).optional().describe(revisionRule);

/** The largest configuration has 1.5 MiB, and JSON escapes make it longer. */
const bodyBytesMax = 4 * 1024 * 1024;

/** Loaded on first use, because its YAML and ZIP libraries are large. */
const archives = () => import("./archive.ts");

const zipBody: BodyRule<Buffer> = {
  schema: z.unknown(),
  mediaTypes: ["application/zip"],
  isRequired: true,
  read: (exchange, limits) => readBytes(exchange, { bytesMax: archiveBytesMax, ...limits }),
};

function matching(wanted: string): (listed: configurations.Listed) => boolean {
  const words = wanted.toLowerCase().split(/\s+/);
  return ({ group, dataId }) => {
    const names = `${group}/${dataId}`.toLowerCase();
    return words.every((word) => names.includes(word));
  };
}

/** Unlike Nacos' `casMd5`, `ifMd5` fails for a configuration that does not exist. */
function conditionOf(
  caller: Caller,
  name: FullName,
  { ifMd5, ifRevision }: { readonly ifMd5?: string | undefined; readonly ifRevision?: number | undefined },
): configurations.Condition {
  return (present) =>
    (ifMd5 === undefined || present?.md5 === ifMd5) &&
    (ifRevision === undefined || configurations.revisionOf(caller.view, name) === ifRevision);
}

function written(
  { revision }: KeyspaceView,
  isWritten: boolean,
  otherwise = "The configuration was modified meanwhile.",
): HttpResponse {
  if (isWritten) return json(200, { revision });
  throw new RollcallError("precondition_failed", otherwise);
}

export const configurationEndpoints: readonly Endpoint[] = [
  read({
    id: "listConfigurations",
    policy: { ...policies.readConfigurations, priority: "list" },
    path: "/v1/configurations",
    summary:
      "The configurations of a namespace whose group and data id have all words of the search. With `deleted`, those that can be restored.",
    query: {
      ...query,
      search,
      limit: integerParameter(1, 1_000)
        .default(200)
        .describe("The maximum number of configurations to return."),
      deleted: flagParameter.describe("List the deleted configurations instead."),
    },
    responses: [{ status: 200, description: "The first matches.", schema: null }],
    handle: async ({
      caller,
      query: { namespace = caller.namespace, search, limit, deleted: areDeleted },
    }) => {
      const list = areDeleted ? configurations.listDeleted : configurations.listConfigurations;
      const listed = await list(caller, namespace, matching(search), limit);
      const found = [];
      for await (const { group, dataId, type, by, modifiedAt, deleted } of configurations.decoded(
        caller,
        listed,
      ))
        found.push({ group, dataId, type, by, modifiedAt, deleted });
      return json<ConfigurationList>(200, { configurations: found });
    },
  }),
  read({
    id: "exportConfigurations",
    policy: { ...policies.readConfigurations, priority: "list" },
    path: "/v1/configurations/export",
    summary: "The configurations of a namespace that match the search, as a ZIP in Nacos' format.",
    query: { ...query, search },
    responses: [{ status: 200, description: "The ZIP.", schema: null, mediaTypes: ["application/zip"] }],
    handle: async ({ caller, query: { namespace = caller.namespace, search } }) => {
      const { exportArchive } = await archives();
      const listed = await configurations.listConfigurations(caller, namespace, matching(search));
      return exportArchive(caller, listed, "current");
    },
  }),
  write({
    id: "importConfigurations",
    policy: policies.writeConfigurations,
    method: "POST",
    path: "/v1/configurations/import",
    summary:
      "Publish the configurations of a ZIP in Nacos' format. With `ifPresent=abort`, nothing is published if one of them exists.",
    query: {
      ...query,
      ifPresent: oneOf(["abort", "skip", "overwrite"])
        .default("abort")
        .describe("What to do if a configuration exists already."),
      dryRun: flagParameter.describe(
        "Publish nothing. List which configurations are `missing`, `equal` and `different`, as of `revision`. Also needs the right `read`.",
      ),
      unchangedSince: integerParameter(0, Number.MAX_SAFE_INTEGER)
        .optional()
        .describe("Skip the configurations that were changed or deleted after this `revision` of a dry run."),
    },
    body: zipBody,
    errors: ["conflict"],
    responses: [
      { status: 200, description: "What was imported, skipped, and not recognized.", schema: null },
    ],
    handle: async (call) => {
      const { namespace = call.caller.namespace, ifPresent, dryRun, unchangedSince } = call.query;
      const { readArchive } = await archives();
      const archive = await readArchive(call.caller, call.body, namespace);
      if (dryRun || ifPresent === "abort")
        await call.caller.read({ consistency: "linearizable", waitMs: call.options.timeoutMs });
      if (dryRun)
        return json<ImportPreview>(200, await inTurns(previewImport(call.caller, archive), call.caller));
      const { configurations: given, unrecognized } = archive;
      const repeatId = repeatIdOf(call);
      const partId = (index: number): string | null => repeatId && `${repeatId}/${index}`;
      const isBegun = (): boolean => progressOf(call.caller, partId(0)).revision !== null;
      if (ifPresent === "abort") {
        const present = given.find(
          (one) => configurations.findConfiguration(call.caller.view, one.name) !== null,
        );
        if (present !== undefined && !isBegun())
          throw new RollcallError(
            "conflict",
            `${present.name.group}/${present.name.dataId} exists already, so nothing was imported. A dry run lists those that differ. Choose to skip or to overwrite existing configurations.`,
          );
      }
      const [imported, skipped]: [ConfigurationName[], ConfigurationName[]] = [[], []];
      for (const [index, one] of given.entries()) {
        const condition: configurations.Condition = (present) =>
          (present === null || ifPresent === "overwrite") &&
          (unchangedSince === undefined ||
            configurations.revisionOf(call.caller.view, one.name) <= unchangedSince);
        const isWritten = await configurations
          .publish({ ...call, repeatId: partId(index) }, one.name, one.publication, condition)
          .catch((error: unknown) => {
            throw imported.length > 0 ? partlyApplied(error) : error;
          });
        (isWritten ? imported : skipped).push({ group: one.name.group, dataId: one.name.dataId });
      }
      return json<ImportResult>(200, { imported, skipped, unrecognized });
    },
  }),
  read({
    id: "getConfiguration",
    policy: policies.readConfigurations,
    path,
    summary:
      "One configuration with its earlier versions, the newest first. With `deleted`, one that can be restored.",
    params,
    query: { ...query, deleted: flagParameter.describe("Read a deleted configuration instead.") },
    responses: [{ status: 200, description: "The configuration.", schema: null }],
    handle: ({ caller, params: { group, dataId }, query: { namespace = caller.namespace, deleted } }) => {
      const find = deleted ? configurations.findDeleted : configurations.findConfiguration;
      const name = { namespace, group, dataId };
      const found = find(caller.view, name);
      if (found !== null)
        return json<Configuration>(200, { ...found, revision: configurations.revisionOf(caller.view, name) });
      throw new RollcallError(
        "not_found",
        `There is no ${deleted ? "deleted " : ""}configuration ${group}/${dataId}.`,
      );
    },
  }),
  read({
    id: "listConfigurationListeners",
    policy: { ...policies.readConfigurations, priority: "list" },
    path: `${path}/listeners`,
    summary:
      "The clients that listen to a configuration at any member, with the version that each has. `allCurrent` is null if a member is silent.",
    params,
    query: {
      ...query,
      limit: integerParameter(1, 100_000)
        .default(1_000)
        .describe("The maximum number of listeners to return."),
    },
    responses: [
      { status: 200, description: "Listeners without the present version come first.", schema: null },
    ],
    handle: async ({ caller, params: { group, dataId }, query: { namespace = caller.namespace, limit } }) => {
      const list = await listenersOf(caller, { namespace, group, dataId });
      if (list.md5 === "" && list.total === 0)
        throw new RollcallError("not_found", `There is no configuration ${group}/${dataId}.`);
      return json<ListenerList>(200, { ...list, listeners: list.listeners.slice(0, limit) });
    },
  }),
  write({
    id: "putConfiguration",
    policy: policies.writeConfigurations,
    method: "PUT",
    path,
    summary:
      "Publish a configuration. With `ifMd5` only if its content has that MD5 now, and with `ifAbsent` only if it does not exist.",
    params,
    query,
    body: body(
      strict({
        content: z.string().min(1, { error: "must not be empty" }).describe("The text of the configuration."),
        type: text(32).default("text").describe("Its format, such as `yaml` or `properties`."),
        encryptedDataKey: text(4_096, 0)
          .default("")
          .describe("For Nacos clients that encrypt the content. Stored as it is."),
        description: text(1_024, 0).optional().describe("A note for people."),
        ifMd5: md5,
        ifRevision: integer(1, Number.MAX_SAFE_INTEGER).optional().describe(revisionRule),
        ifAbsent: z
          .boolean({ error: "must be true or false" })
          .default(false)
          .describe("Only if the configuration does not exist."),
      })
        .refine(({ ifMd5, ifAbsent }) => ifMd5 === undefined || !ifAbsent, {
          error: "must not have both ifMd5 and ifAbsent",
        })
        .refine(({ ifRevision, ifAbsent }) => ifRevision === undefined || !ifAbsent, {
          error: "must not have both ifRevision and ifAbsent",
        }),
      { bytesMax: bodyBytesMax },
    ),
    responses: [{ status: 200, description: "The configuration is published.", schema: null }],
    handle: async (call) => {
      const { ifMd5, ifRevision, ifAbsent, description: desc, ...given } = call.body;
      const named = { namespace: call.query.namespace ?? call.caller.namespace, ...call.params };
      const condition = ifAbsent
        ? configurations.ifAbsent
        : conditionOf(call.caller, named, { ifMd5, ifRevision });
      const isWritten = await configurations.publish(
        { ...call, repeatId: repeatIdOf(call) },
        named,
        readPublication({ ...given, desc }),
        condition,
      );
      const exists = `The configuration ${named.group}/${named.dataId} exists already.`;
      return written(call.caller.view, isWritten, ifAbsent ? exists : undefined);
    },
  }),
  write({
    id: "deleteConfiguration",
    policy: policies.writeConfigurations,
    method: "DELETE",
    path,
    summary:
      "Delete a configuration. Its history is kept, unless `purge` is set. With `ifMd5` only if its content has that MD5 now.",
    params,
    query: {
      ...query,
      ifMd5: md5,
      ifRevision: revisionParameter,
      purge: flagParameter.describe("Also delete its history, so that it cannot be restored."),
    },
    body: noBody,
    responses: [
      { status: 200, description: "The configuration is deleted, or did not exist.", schema: null },
    ],
    handle: async (call) => {
      const { namespace = call.caller.namespace, purge } = call.query;
      const remove = purge ? configurations.purge : configurations.remove;
      const writer = { ...call, repeatId: repeatIdOf(call) };
      const name = { namespace, ...call.params };
      const isRemoved = await remove(writer, name, conditionOf(call.caller, name, call.query));
      return written(call.caller.view, isRemoved);
    },
  }),
  write({
    id: "restoreConfiguration",
    policy: policies.writeConfigurations,
    method: "POST",
    path: `${path}/restore`,
    summary: "Publish a deleted configuration again, as it was when it was deleted.",
    params,
    query: { ...query, ifRevision: revisionParameter },
    body: noBody,
    errors: ["not_found", "precondition_failed", "conflict"],
    responses: [{ status: 200, description: "The configuration is published.", schema: null }],
    handle: async (call) => {
      const { group, dataId } = call.params;
      const writer = { ...call, repeatId: repeatIdOf(call) };
      const name = { namespace: call.query.namespace ?? call.caller.namespace, group, dataId };
      const outcome = await configurations.restore(writer, name, conditionOf(call.caller, name, call.query));
      if (outcome === "restored" || outcome === "refused")
        return written(call.caller.view, outcome === "restored");
      throw outcome === "exists"
        ? new RollcallError(
            "conflict",
            `${group}/${dataId} exists. Publish one of its earlier versions instead.`,
          )
        : new RollcallError("not_found", `There is no deleted configuration ${group}/${dataId}.`);
    },
  }),
];
