/** The gRPC requests about configurations, by their types. */

import { z } from "zod";
import { policies } from "../../../serving/policy.ts";
import { givenName, listenedMax, nameOf, readPublication } from "../configurations/fields.ts";
import { always, findConfiguration, ifCasMd5, publish, remove } from "../configurations/configurations.ts";
import { acceptedOf } from "../listeners/listen-batch.ts";
import { successOf, optionalText as text, failureOf } from "./payload.ts";
import { requestType, type RequestType } from "./request-type.ts";

/** Nacos' code for a configuration that does not exist. */
const missing = 300;

/** A tag names a variant of a configuration. There are none, because publishing one is refused. */
const taggedName = givenName.extend({ tag: text });

/** A listener learns only which configurations to read again. */
export const listenToConfigurations = { ...policies.readConfigurations, shows: "nothing" } as const;

/**
 * Without a scope, a starting member does not delay the request. After an outage Python's client connects twice, and it
 * stops listening for good if a request is still open on its first connection.
 */
const listenAtOnce = { ...listenToConfigurations, scope: "nothing" } as const;

export const configurationRequests: readonly (readonly [name: string, type: RequestType])[] = [
  [
    "ConfigQueryRequest",
    requestType(policies.readConfigurations, taggedName, ({ caller }, given) => {
      const found = findConfiguration(caller.view, nameOf(caller, given));
      if (found === null || given.tag !== "") {
        // The Rust client cannot decode a response without these fields.
        const required = { lastModified: 0, beta: false };
        return failureOf("ConfigQueryResponse", 404, missing, "config data not exist", required);
      }
      const { content, encryptedDataKey, type: contentType, md5, modifiedAt: lastModified } = found;
      const fields = { content, encryptedDataKey, contentType, md5, lastModified, beta: false };
      return successOf("ConfigQueryResponse", fields);
    }),
  ],
  [
    "ConfigPublishRequest",
    requestType(
      policies.writeConfigurations,
      givenName.extend({
        content: z.string().nullish(),
        casMd5: text,
        additionMap: z.record(z.string(), z.string().nullable()).nullish(),
      }),
      async (context, { content, casMd5, additionMap, ...given }) => {
        const published = readPublication({ ...additionMap, content });
        const isWritten = await publish(context, nameOf(context.caller, given), published, ifCasMd5(casMd5));
        if (isWritten) return successOf("ConfigPublishResponse");
        return failureOf("ConfigPublishResponse", 412, 500, "Cas publish fail, server md5 may have changed.");
      },
    ),
  ],
  [
    "ConfigRemoveRequest",
    requestType(policies.writeConfigurations, taggedName, async (context, given) => {
      if (given.tag === "") await remove(context, nameOf(context.caller, given), always);
      return successOf("ConfigRemoveResponse");
    }),
  ],
  [
    "ConfigBatchListenRequest",
    requestType(
      listenAtOnce,
      z.object({
        listen: z.boolean(),
        configListenContexts: z.array(z.looseObject({ md5: text })).max(listenedMax),
      }),
      ({ client, caller }, { listen, configListenContexts }) => {
        for (const one of listen ? [] : configListenContexts) {
          const given = givenName.safeParse(one).data;
          if (given !== undefined) client.ignore(given);
        }
        const changedConfigs = listen ? client.listen(caller, acceptedOf(caller, configListenContexts)) : [];
        return successOf("ConfigChangeBatchListenResponse", { changedConfigs });
      },
    ),
  ],
];
