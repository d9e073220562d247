/** The gRPC requests about configurations, by their types. */

import { z } from "zod";
import { policies } from "../../serving/policy.ts";
import { givenName, listenedMax, nameOf, readPublication } from "./configuration-fields.ts";
import { always, findConfiguration, hasChanged, ifCasMd5, publish, remove } from "./configurations.ts";
import { answerOf, optionalText as text, payloadOf } from "./payload.ts";
import { requestType, type RequestType } from "./request-type.ts";

/** Nacos' code for a configuration that does not exist. */
const missing = 300;

function failed(type: string, errorCode: number, message: string, fields: object = {}) {
  return payloadOf(type, { resultCode: 500, errorCode, success: false, message, ...fields });
}

/** A tag names a variant of a configuration. There are none, because publishing one is refused. */
const taggedName = givenName.extend({ tag: text });

export const configurationRequests: readonly (readonly [name: string, type: RequestType])[] = [
  [
    "ConfigQueryRequest",
    requestType(policies.readKeys, taggedName, ({ member }, given) => {
      const found = findConfiguration(member.registry, nameOf(given));
      // The Rust client cannot decode a response without these fields.
      if (found === null || given.tag !== "")
        return failed("ConfigQueryResponse", missing, "config data not exist", {
          lastModified: 0,
          beta: false,
        });
      const { content, encryptedDataKey, type: contentType, md5, modifiedAt: lastModified } = found;
      const fields = { content, encryptedDataKey, contentType, md5, lastModified, beta: false };
      return answerOf("ConfigQueryResponse", fields);
    }),
  ],
  [
    "ConfigPublishRequest",
    requestType(
      policies.writeKeys,
      givenName.extend({
        content: z.string().nullish(),
        casMd5: text,
        additionMap: z.record(z.string(), z.string().nullable()).nullish(),
      }),
      async (asked, { content, casMd5, additionMap, ...given }) => {
        const published = readPublication({ ...additionMap, content });
        const isWritten = await publish(asked, nameOf(given), published, ifCasMd5(casMd5));
        if (isWritten) return answerOf("ConfigPublishResponse");
        return failed("ConfigPublishResponse", 500, "Cas publish fail, server md5 may have changed.");
      },
    ),
  ],
  [
    "ConfigRemoveRequest",
    requestType(policies.writeKeys, taggedName, async (asked, given) => {
      if (given.tag === "") await remove(asked, nameOf(given), always);
      return answerOf("ConfigRemoveResponse");
    }),
  ],
  [
    "ConfigBatchListenRequest",
    requestType(
      policies.readKeys,
      z.object({
        listen: z.boolean(),
        configListenContexts: z.array(givenName.extend({ md5: text })).max(listenedMax),
      }),
      ({ client, member }, { listen, configListenContexts }) => {
        const changed = configListenContexts.filter(({ md5, ...given }) => {
          const name = nameOf(given);
          if (listen) client.listen(name, given);
          else client.ignore(given);
          return listen && hasChanged(member.registry, name, md5);
        });
        const changedConfigs = changed.map(({ dataId, group, tenant }) => ({ dataId, group, tenant }));
        return answerOf("ConfigChangeBatchListenResponse", { changedConfigs });
      },
    ),
  ],
];
