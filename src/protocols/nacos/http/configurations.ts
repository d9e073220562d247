/** Reads, publishes and deletes configurations over HTTP. */

import type { ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { json, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { readName, readPublication } from "../configurations/fields.ts";
import { always, findConfiguration, ifCasMd5, publish, remove } from "../configurations/configurations.ts";
import { absent, consoleSuccess, failure, namespaceIdIn, success, type NacosCall } from "./call.ts";
import { namespaceIdOf, tenantOf } from "../names.ts";
import { invalidParameter } from "./parameters.ts";

/** Version 1 calls it `tenant`, and later versions `namespaceId`. */
export function tenantIn({ parameters, api }: NacosCall): string {
  return api === 1 ? namespaceIdIn(parameters, "tenant") : parameters.text("namespaceId", "tenant");
}

export function nameIn(call: NacosCall): ConfigurationName {
  const { parameters } = call;
  const group =
    call.api === "admin" ? parameters.required("groupName") : parameters.text("group", "groupName");
  return readName(call.caller, { dataId: parameters.required("dataId"), group, tenant: tenantIn(call) });
}

/** The name of a configuration in a response. */
export function nameFields({ api, caller }: NacosCall, { namespace, group, dataId }: ConfigurationName) {
  return api === "admin"
    ? { namespaceId: namespaceIdOf(caller, namespace), groupName: group, dataId }
    : { dataId, group, tenant: tenantOf(caller, namespace) };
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
