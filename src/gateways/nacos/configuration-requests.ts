/** The requests of Nacos' clients about configurations, by their types. */

import { z } from "zod";
import { policies } from "../../serving/policy.ts";
import { parseWith } from "../../serving/input/json.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { isName, isServiceName, nameRule } from "../../lib/names.ts";
import {
  findConfiguration,
  hasChanged,
  publish,
  remove,
  type ConfigurationName,
  type Publication,
} from "./configurations.ts";
import { defaultGroup, namespaceOf } from "./names.ts";
import { answerOf, payloadOf } from "./payload.ts";
import { requestType, text, type RequestType } from "./request-type.ts";

const rule = "must have 1 to 512 printable characters";
const name = {
  dataId: z.string({ error: rule }).refine(isServiceName, { error: rule }),
  group: text.refine((group) => group === "" || isServiceName(group), { error: rule }),
  tenant: text.refine((tenant) => tenant === "" || isName(tenant), { error: `must have ${nameRule}` }),
};
const givenName = z.object(name);

type GivenName = z.output<typeof givenName>;

function nameOf({ dataId, group, tenant }: GivenName): ConfigurationName {
  return { namespace: namespaceOf(tenant), group: group || defaultGroup, dataId };
}

/** How many configurations a client can listen to with one request. */
export const listenedMax = 10_000;

/** Throws `invalid_argument`. Also for the parameters of a request over HTTP. */
export function readName(given: unknown): ConfigurationName {
  return nameOf(parseWith(givenName, given));
}

const publication = z.object({
  content: z.string({ error: "is missing" }).min(1, { error: "is missing" }),
  type: text.refine((type) => /^[\w.-]{0,32}$/.test(type), { error: "must be a type such as yaml" }),
  encryptedDataKey: text,
  betaIps: text,
  tag: text,
});

/** The same for what is published. */
export function readPublication(given: unknown): Publication {
  const { content, type, encryptedDataKey, betaIps, tag } = parseWith(publication, given);
  // Everybody would get what is meant for some.
  if (betaIps !== "" || tag !== "")
    throw invalidArgument([{ pointer: "", detail: "cannot be published for some clients only" }]);
  return { content, type: type || "text", encryptedDataKey };
}

/** Nacos' code for a configuration that is not there. */
const missing = 300;

function failed(type: string, errorCode: number, message: string) {
  return payloadOf(type, { resultCode: 500, errorCode, success: false, message });
}

export const configurationRequests: readonly (readonly [name: string, type: RequestType])[] = [
  [
    "ConfigQueryRequest",
    requestType(policies.readKeys, givenName, ({ member }, given) => {
      const found = findConfiguration(member.registry, nameOf(given));
      if (found === null) return failed("ConfigQueryResponse", missing, "config data not exist");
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
        additionMap: z.record(z.string(), text).nullish(),
      }),
      async (asked, { content, casMd5, additionMap, ...given }) => {
        const published = readPublication({ ...additionMap, content });
        const isWritten = await publish(asked, nameOf(given), published, casMd5);
        if (isWritten) return answerOf("ConfigPublishResponse");
        return failed("ConfigPublishResponse", 500, "The configuration has another MD5 than casMd5.");
      },
    ),
  ],
  [
    "ConfigRemoveRequest",
    requestType(policies.writeKeys, givenName, async (asked, given) => {
      await remove(asked, nameOf(given));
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
