/** Providers register, renew their lease every 30 s, and cancel. A host name is one instance in each environment. */

import { z } from "zod";
import { bodySizes, readText } from "../../serving/listeners/http/body.ts";
import type { HttpCall } from "../../serving/listeners/http/endpoint.ts";
import type { InstanceKey } from "../../state/registry/model.ts";
import { parseWith } from "../../serving/input/json.ts";
import { serviceName } from "../../serving/input/schema-parts.ts";
import { declarationIn, idOf } from "./instances.ts";
import { withProtocol } from "../../state/registry/labels.ts";

const done = { code: 0 };

const names = z.object({ appid: serviceName, hostname: serviceName, env: z.string().default("") });

export async function register(call: HttpCall) {
  const fields = await readFields(call);
  await call.caller.register({
    ...keyOf(call, fields),
    declared: withProtocol("discovery", declarationIn(fields)),
  });
  return done;
}

/** Fails for an instance that is gone, so that the provider registers again. */
export async function renewLease(call: HttpCall) {
  const key = keyOf(call, await readFields(call));
  await call.caller.renew({ key, incarnation: null, status: null });
  return done;
}

export async function cancel(call: HttpCall) {
  const key = keyOf(call, await readFields(call));
  await call.caller.write({ kind: "deregister", ...key, incarnation: null });
  return done;
}

function keyOf({ caller }: HttpCall, fields: URLSearchParams): InstanceKey {
  const { appid: service, hostname, env } = parseWith(names, Object.fromEntries(fields));
  return { namespace: caller.namespace, service, id: idOf(hostname, env) };
}

/** kratos sends the fields in the query, and brpc as a form. */
async function readFields({ exchange, query, bodyLimits }: HttpCall): Promise<URLSearchParams> {
  const text = await readText(exchange, { bytesMax: bodySizes.bytesMax, ...bodyLimits });
  // brpc escapes nothing. Its metadata comes last, and may have any characters.
  const start = text.indexOf("&metadata={");
  const form = new URLSearchParams(start === -1 ? text : text.slice(0, start));
  if (start !== -1) form.set("metadata", text.slice(start + "&metadata=".length));
  return new URLSearchParams([...query, ...form]);
}
