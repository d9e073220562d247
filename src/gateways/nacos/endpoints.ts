/** Configurations for people: the console finds, shows and changes them through the port of the HTTP API. */

import { z } from "zod";
import { json } from "../../ports/answer.ts";
import { read, write, type Endpoint } from "../../ports/endpoint.ts";
import { policies } from "../../serving/policy.ts";
import { body, noBody } from "../../ports/body.ts";
import { integerParameter } from "../../ports/parameters.ts";
import { name, serviceName, strict, text } from "../../serving/input/schema-parts.ts";
import { RollcallError } from "../../lib/errors.ts";

const path = "/v1/configurations/{group}/{dataId}";
const params = { group: serviceName, dataId: serviceName };
const query = { namespace: name.default("default") };
/** More than the largest configuration, which is a key of 1.5 MiB. */
const bodyBytesMax = 2 * 1024 * 1024;

export const configurationEndpoints: readonly Endpoint[] = [
  read({
    id: "listConfigurations",
    policy: { ...policies.readKeys, priority: "list" },
    path: "/v1/configurations",
    summary: "The configurations of a namespace whose group and name have all words of the search.",
    query: {
      ...query,
      search: text(512, 0).default(""),
      limit: integerParameter(1, 1_000).default(200),
    },
    answers: [{ status: 200, description: "The first ones.", schema: null }],
    handle: async ({ member, query: { namespace, search, limit } }) => {
      const { configurationNames, findConfiguration } = await import("./configurations.ts");
      const words = search.toLowerCase().split(/\s+/);
      // Contents take long to read, so only those of the first ones are.
      const found = configurationNames(member.registry, namespace)
        .filter(({ group, dataId }) => {
          const names = `${group}/${dataId}`.toLowerCase();
          return words.every((word) => names.includes(word));
        })
        .take(limit)
        .map((one) => {
          const { type, by, modifiedAt } = findConfiguration(member.registry, one)!;
          return { group: one.group, dataId: one.dataId, type, by, modifiedAt };
        });
      return json(200, { configurations: [...found] });
    },
  }),
  read({
    id: "getConfiguration",
    policy: policies.readKeys,
    path,
    summary: "One configuration with its earlier versions, the newest first.",
    params,
    query,
    answers: [{ status: 200, description: "The configuration.", schema: null }],
    handle: async ({ member, params: { group, dataId }, query: { namespace } }) => {
      const { findConfiguration } = await import("./configurations.ts");
      const found = findConfiguration(member.registry, { namespace, group, dataId });
      if (found === null) throw new RollcallError("not_found", `There is no ${group}/${dataId}.`);
      return json(200, found);
    },
  }),
  write({
    id: "putConfiguration",
    policy: policies.writeKeys,
    method: "PUT",
    path,
    summary: "Publish a configuration. With `ifMd5` only if its content has that MD5 now.",
    params,
    query,
    keepsResult: false,
    body: body(
      strict({
        content: z.string().min(1, { error: "must not be empty" }),
        type: text(32).default("text"),
        encryptedDataKey: text(4_096, 0).default(""),
        ifMd5: text(32, 0).default(""),
      }),
      { bytesMax: bodyBytesMax },
    ),
    answers: [{ status: 200, description: "It is published.", schema: null }],
    handle: async (call) => {
      const { publish } = await import("./configurations.ts");
      const { readPublication } = await import("./configuration-requests.ts");
      const { namespace } = call.query;
      const { ifMd5, ...given } = call.body;
      if (await publish(call, { namespace, ...call.params }, readPublication(given), ifMd5))
        return json(200, { revision: call.member.registry.revision });
      throw changedMeanwhile();
    },
  }),
  write({
    id: "deleteConfiguration",
    policy: policies.writeKeys,
    method: "DELETE",
    path,
    summary:
      "Remove a configuration and its earlier versions. With `ifMd5` only if its content has that MD5 now.",
    params,
    query: { ...query, ifMd5: text(32, 0).default("") },
    keepsResult: false,
    body: noBody,
    answers: [{ status: 200, description: "It is gone, or there was none.", schema: null }],
    handle: async (call) => {
      const { remove } = await import("./configurations.ts");
      const { namespace, ifMd5 } = call.query;
      if (await remove(call, { namespace, ...call.params }, ifMd5))
        return json(200, { revision: call.member.registry.revision });
      throw changedMeanwhile();
    },
  }),
];

function changedMeanwhile(): RollcallError {
  return new RollcallError("precondition_failed", "Somebody else has changed it meanwhile.");
}
