/**
 * Nacos' lists of listeners. They have one MD5 for each address and configuration. Where the processes of a machine
 * differ, it is the MD5 of one that is behind.
 */

import { silenceInWords } from "../../../api/configurations.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { namesInKey } from "../../../state/keyspace/configuration-keys.ts";
import { hasChanged } from "../configurations/configurations.ts";
import { success, type NacosCall } from "./call.ts";
import { nameIn, tenantIn } from "./configurations.ts";
import { gatherListeners, listenersOf } from "../listeners/listener-list.ts";
import { namespaceIdOf, namespaceOf, tenantOf } from "../names.ts";

export async function ofConfiguration(call: NacosCall): Promise<HttpResponse> {
  const { listeners, silentMembers } = await listenersOf(call.caller, nameIn(call));
  const md5s = new Map(listeners.toReversed().map(({ address, md5 }) => [address, md5]));
  return respond(call, "config", md5s, silentMembers);
}

export async function ofAddress(call: NacosCall): Promise<HttpResponse> {
  const { caller, parameters, api } = call;
  const wanted = parameters.flag("all") === true ? null : namespaceOf(caller, tenantIn(call));
  const { seen, silentMembers } = await gatherListeners(caller, {
    by: "address",
    value: parameters.required("ip"),
  });
  const md5s = new Map<string, string>();
  for (const { subject, md5 } of seen) {
    const [namespace = "", group = "", dataId = ""] = namesInKey(subject);
    if (wanted !== null && namespace !== wanted) continue;
    const key = groupKey(dataId, group, (api === 1 ? tenantOf : namespaceIdOf)(caller, namespace));
    if (!md5s.has(key) || hasChanged(caller.view, { namespace, group, dataId }, md5)) md5s.set(key, md5);
  }
  if (md5s.size === 0) caller.requireCaughtUp();
  return respond(call, "ip", md5s, silentMembers);
}

/** Nacos' `GroupKey2`. */
function groupKey(...names: readonly string[]): string {
  return names
    .filter((name) => name !== "")
    .map((name) => name.replaceAll(/[%+]/g, encodeURIComponent))
    .join("+");
}

function respond(
  call: NacosCall,
  queryType: "config" | "ip",
  md5s: ReadonlyMap<string, string>,
  silentMembers: readonly string[],
): HttpResponse {
  // The format cannot say that a list is incomplete.
  if (silentMembers.length > 0)
    throw new RollcallError("unavailable", `The listeners are not known: ${silenceInWords(silentMembers)}.`);
  const listenersStatus = Object.fromEntries(md5s);
  if (call.api !== 1) return success(call, { queryType, listenersStatus });
  // The spelling is Nacos' own.
  return success(call, { collectStatus: 200, lisentersGroupkeyStatus: listenersStatus });
}
