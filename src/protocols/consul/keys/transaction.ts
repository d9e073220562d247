/** Consul's transactions of keys: https://developer.hashicorp.com/consul/api-docs/txn */

import { z } from "zod";
import { RollcallError } from "../../../base/lib/errors.ts";
import { readBase64 } from "../../../base/lib/base64.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { bodySizes, readBytes } from "../../../serving/listeners/http/body.ts";
import { parseForeignJson, parseWith } from "../../../serving/input/json.ts";
import type { JsonRules } from "../../../serving/input/json-scan.ts";
import { inTurns, restOfWriteInTurns } from "../../../serving/overload/long-work.ts";
import { refuseNamespace, type ConsulCall } from "../call.ts";
import { bodyCounts } from "../translation/definition-fields.ts";
import { fields, partitionField, textField } from "../go-formats/fields.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { changeKeys } from "./change.ts";
import { entryJson, nameBytes } from "./entry.ts";
import { isFlags } from "./store.ts";
import { revisionOf, verbs, type Change } from "./verbs.ts";

/** As in Consul. */
const operationsMax = 128;

const jsonRules: JsonRules = { limits: bodyCounts, keepsText: (_, key) => /^flags$/i.test(String(key)) };

const operations = z.array(
  fields({
    KV: fields(
      {
        Verb: z.enum(verbs),
        Key: z.string(),
        Value: textField
          .transform((text) => readBase64(text))
          .pipe(z.instanceof(Buffer, { error: "must be Base64" })),
        Flags: z.string().refine(isFlags, "must be a whole number of 64 bits").nullish(),
        Index: z.number().min(0).refine(Number.isInteger, "must be a whole number").nullish(),
        Session: textField,
        Namespace: textField,
        Partition: partitionField,
      },
      "must be there, because transactions here change only keys",
    ),
  }),
);

export async function transact(call: ConsulCall): Promise<HttpResponse> {
  const limits = { bytesMax: bodySizes.bulkBytesMax, ...call.bodyLimits };
  const body = parseForeignJson((await readBytes(call.exchange, limits)).toString(), jsonRules);
  if (Array.isArray(body) && body.length > operationsMax)
    throw new RollcallError(
      "too_large",
      `Transaction contains too many operations (${body.length} > ${operationsMax})`,
    );
  const given = parseWith(operations, body);
  for (const [i, { KV }] of given.entries()) refuseNamespace(call.caller, KV.Namespace, `/${i}/KV/Namespace`);
  const changes = given.map(({ KV }): Change => ({
    verb: KV.Verb,
    name: nameBytes(KV.Key),
    value: KV.Value,
    flags: BigInt(KV.Flags ?? 0),
    revision: revisionOf(KV.Index ?? 0),
    session: KV.Session,
  }));
  const { refused, shown, hasWritten } = await changeKeys(call.caller, changes);
  if (refused.length > 0) {
    const Errors = refused.map(({ position, why }) => ({ OpIndex: position, What: why.message }));
    return json(409, { Results: null, Errors });
  }
  const Results = shown.values().flatMap((entries) => entries.map((entry) => ({ KV: entryJson(entry) })));
  const result = { Results, Errors: null, ...(!hasWritten && { KnownLeader: true }) };
  return longJson(call, 200, result, {}, hasWritten ? restOfWriteInTurns : inTurns);
}
