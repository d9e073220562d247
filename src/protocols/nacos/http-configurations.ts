/** Reads, publishes and deletes configurations over HTTP. Clients wait for changes with a long poll. */

import { unescape } from "node:querystring";
import { holderOf } from "../../serving/shares.ts";
import { waitFor } from "../../serving/wait.ts";
import { configurationKeyName, type ConfigurationName } from "../../state/keyspace/configuration-keys.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { json, text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import type { Caller } from "../../serving/contract.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { WatchedNames } from "../../serving/watched-names.ts";
import { listenedMax, readName, readPublication } from "./configuration-fields.ts";
import { always, findConfiguration, hasChanged, ifCasMd5, publish, remove } from "./configurations.ts";
import { absent, consoleSuccess, failure, success, type NacosCall } from "./http-call.ts";
import { invalidParameter } from "./parameters.ts";

/** Version 1 calls it `tenant`, and later versions `namespaceId`. */
export function tenantIn({ parameters, api }: NacosCall): string {
  return api === 1 ? parameters.text("tenant") : parameters.text("namespaceId", "tenant");
}

export function nameIn(call: NacosCall): ConfigurationName {
  const { parameters } = call;
  const group = parameters.text("group", "groupName");
  return readName(call.caller, { dataId: parameters.required("dataId"), group, tenant: tenantIn(call) });
}

/** No configuration has a variant for a beta or a tag, because publishing one is refused. */
export function read(call: NacosCall): HttpResponse {
  const found = findConfiguration(call.caller.view, nameIn(call));
  if (call.parameters.flag("beta") === true) return consoleSuccess(call, null);
  if (found === null || call.parameters.text("tag") !== "")
    return absent(call, "notFound", "config data not exist", call.api === 3 ? 200 : 404);
  const { content, md5, type: contentType, encryptedDataKey, modifiedAt: lastModified } = found;
  if (call.api === 3) {
    const fields = { content, encryptedDataKey, contentType, md5, lastModified, beta: false, tag: null };
    return success(call, { resultCode: 200, errorCode: 0, success: true, ...fields });
  }
  const headers = {
    "Content-MD5": md5,
    "Config-Type": contentType,
    // Such keys are Base64. Other text could not be sent as a header.
    ...(/^[\x20-\x7e]{1,4096}$/.test(encryptedDataKey) && { "Encrypted-Data-Key": encryptedDataKey }),
  };
  return { ...success(call, content), headers };
}

const publishedFields = [
  "content",
  "type",
  "encryptedDataKey",
  "tag",
  "desc",
  "appName",
  "use",
  "effect",
  "schema",
];

/** `src_user` is ignored: the history names the token. */
export async function write(call: NacosCall): Promise<HttpResponse> {
  const { parameters, exchange } = call;
  if (parameters.flag("clone") === true)
    throw invalidParameter("clone", "is not supported: export and import instead");
  if (parameters.text("grayName") !== "") throw invalidParameter("grayName", "is not supported");
  const given = Object.fromEntries(publishedFields.map((name) => [name, parameters.optional(name)]));
  const { betaips: betaIps, casmd5: casMd5 } = exchange.request.headers;
  const publication = readPublication({
    ...given,
    config_tags: parameters.optional("config_tags") ?? parameters.optional("configTags"),
    betaIps: betaIps || parameters.text("betaIps"),
  });
  const condition = ifCasMd5(String(casMd5 ?? parameters.text("casMd5")));
  if (await publish(call, nameIn(call), publication, condition)) return success(call, true);
  return failure(call, "changedMeanwhile", "Cas publish fail, server md5 may have changed.");
}

export async function erase(call: NacosCall): Promise<HttpResponse> {
  const { parameters } = call;
  if (parameters.text("delType") !== "")
    throw invalidParameter("delType", "is not supported: delete by dataId and group");
  const name = nameIn(call);
  // These delete only a variant of the configuration, and there is none.
  if (parameters.flag("beta") === true) return json(200, { code: 200, message: "stop beta ok", data: true });
  if (parameters.text("tag", "grayName") === "") await remove(call, name, always);
  return success(call, true);
}

/** Clients end the request themselves after the time that they give, so the response comes a little earlier. */
const earlierMs = 500;
const waitMsMax = 60_000;

/** Responds with the configurations that have changed: at once, when one changes, or with none after the timeout. */
export async function waitForChange(call: NacosCall): Promise<HttpResponse> {
  const { exchange, caller, parameters } = call;
  const { headers } = exchange.request;
  const awaited = readAwaited(caller, parameters.text("Listening-Configs"));
  const changed = () => awaited.filter(({ name, md5 }) => hasChanged(caller.view, name, md5));
  const waitMs = Math.min(Number(headers["long-pulling-timeout"]) || 0, waitMsMax) - earlierMs;
  const isPatient = headers["long-pulling-timeout-no-hangup"] !== "true" && waitMs > 0;
  if (isPatient && changed().length === 0) {
    const ranges = awaited.map(({ name }) => ({ name: configurationKeyName(name) }));
    const [watched, names] = [caller.core.shared(WatchedNames), ranges.map(({ name }) => name)];
    const holder = holderOf(caller);
    watched.mustTake(holder, names);
    const leftMs = exchange.startedAtMs + waitMs - performance.now();
    const held = waitFor(caller, { awaited: ranges.map(selectKeys), waitMs: leftMs });
    const end = await held.finally(() => watched.giveBack(holder, names));
    // After a 503, clients poll another member.
    if (end === "sentAway")
      throw new RollcallError("unavailable", "This member stops, or knows no leader. Ask another member.");
  }
  return text(
    200,
    changed()
      .map(({ shown }) => encodeURIComponent(shown))
      .join(""),
  );
}

const [betweenFields, afterEach] = ["\u0002", "\u0001"];

/** `shown`: the name in the response, which must be the client's own spelling. */
function readAwaited(caller: Caller, listening: string) {
  // Nacos decodes this parameter twice, and some clients encode it twice.
  const decoded = listening.includes(afterEach) ? listening : unescape(listening);
  const entries = decoded.split(afterEach).filter((entry) => entry !== "");
  if (entries.length > listenedMax)
    throw new RollcallError("too_large", `A request can name ${listenedMax} configurations.`);
  return entries.map((entry) => {
    const [dataId, group, md5 = "", tenant = ""] = entry.split(betweenFields);
    const name = readName(caller, { dataId, group, tenant });
    const fields = [dataId, group, ...(tenant === "" ? [] : [tenant])];
    return { name, md5, shown: fields.join(betweenFields) + afterEach };
  });
}
