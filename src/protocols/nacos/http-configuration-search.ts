/** Searches configurations, and imports and exports them, as Nacos' console and scripts do. */

import { configurationKeyName } from "../../state/keyspace/configuration-keys.ts";
import type { Key } from "../../state/keyspace/model.ts";
import { json, text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { readLimits } from "../common/read-budget.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { longJson } from "../../serving/listeners/http/long-response.ts";
import { exportArchive, readArchive } from "./configuration-archive.ts";
import {
  always,
  decoded,
  findConfiguration,
  ifAbsent,
  listConfigurations,
  publish,
  type Listed,
} from "./configurations.ts";
import { consoleSuccess, longSuccess, type NacosCall } from "./http-call.ts";
import { nameIn, tenantIn } from "./http-configurations.ts";
import { namespaceOf, readNamespace, tenantOf } from "./names.ts";
import { invalidParameter, pageOf } from "./parameters.ts";
import type { Configuration } from "./stored-configuration.ts";

/** `*` stands for any text. An empty pattern matches everything. */
function matches(pattern: string, value: string): boolean {
  const [first = "", ...others] = pattern.split("*");
  const last = others.pop();
  if (last === undefined) return pattern === "" || pattern === value;
  if (!value.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = value.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return value.length - last.length >= at && value.endsWith(last);
}

function listIn(text: string): readonly string[] {
  return text.split(",").filter((item) => item !== "");
}

/** Nacos identifies a configuration by a number too. */
function idOf({ key }: Pick<Listed, "key">): string {
  return String(key.createRevision);
}

async function select(call: NacosCall, isBlur: boolean): Promise<readonly Listed[]> {
  const { parameters, caller } = call;
  const fits = isBlur ? matches : (wanted: string, value: string) => wanted === "" || wanted === value;
  const [dataId, group] = [parameters.text("dataId"), parameters.text("group", "groupName")];
  const [appName, content] = [parameters.text("appName"), parameters.text("config_detail")];
  const setOf = (name: string): ReadonlySet<string> => new Set(listIn(parameters.text(name)));
  const [ids, tags, types] = [setOf("ids"), setOf("config_tags"), setOf("types")];
  const named = await listConfigurations(caller, namespaceOf(call.caller, tenantIn(call)), (one) =>
    ids.size > 0 ? ids.has(idOf(one)) : fits(dataId, one.dataId) && fits(group, one.group),
  );
  if (named.length === 0) caller.requireCaughtUp();
  if (appName === "" && content === "" && tags.size === 0 && types.size === 0) return named;
  const selected = new Set<Key>();
  for await (const found of decoded(named))
    if (
      (appName === "" || appName === found.appName) &&
      (types.size === 0 || types.has(found.type)) &&
      (tags.size === 0 || listIn(found.tags).some((tag) => tags.has(tag))) &&
      matches(content, found.content)
    )
      selected.add(found.key);
  return named.filter(({ key }) => selected.has(key));
}

function itemOf(call: NacosCall, listed: Listed & Configuration) {
  const { dataId, group, namespace, content, md5, encryptedDataKey, appName, type } = listed;
  return {
    id: idOf(listed),
    dataId,
    group,
    content,
    md5,
    encryptedDataKey,
    tenant: tenantOf(call.caller, namespace),
    appName,
    type,
  };
}

/** Nacos' `Page`. */
export function pageIn<Item>({ parameters }: NacosCall, all: readonly Item[]) {
  const pageNumber = Math.max(parameters.number("pageNo") ?? 1, 1);
  const pageSize = Math.max(parameters.number("pageSize") ?? 100, 1);
  const pagesAvailable = Math.ceil(all.length / pageSize);
  return { totalCount: all.length, pageNumber, pagesAvailable, pageItems: pageOf(all, pageNumber, pageSize) };
}

/** Version 2 does not wrap this response. */
export async function search(call: NacosCall): Promise<HttpResponse> {
  const kind = call.parameters.text("search") || "blur";
  if (kind !== "blur" && kind !== "accurate") throw invalidParameter("search", "must be accurate or blur");
  const page = pageIn(call, await select(call, kind === "blur"));
  if (page.pageItems.reduce((sum, { key }) => sum + key.value.length, 0) > readLimits.bytes)
    throw new RollcallError(
      "too_large",
      `A page can have ${readLimits.bytes} bytes. Choose a smaller pageSize.`,
    );
  const pageItems = [];
  for await (const found of decoded(page.pageItems)) pageItems.push(itemOf(call, found));
  return longJson(call, 200, { ...page, pageItems: pageItems.values() });
}

/** The names in a namespace, without contents. */
export async function names(call: NacosCall): Promise<HttpResponse> {
  const items = [];
  const leftOut = { content: null, md5: null, encryptedDataKey: null };
  for await (const found of decoded(await select(call, false)))
    items.push({ ...itemOf(call, found), ...leftOut, lastModified: found.modifiedAt });
  return longSuccess(call, items.values());
}

/** `show=all`. Nacos responds with an empty body if there is no such configuration. */
export function details(call: NacosCall): HttpResponse {
  const { view } = call.caller;
  const name = nameIn(call);
  const [key, found] = [view.key(configurationKeyName(name)), findConfiguration(view, name)];
  if (key === null || found === null) return text(200, "");
  const { by: createUser, description: desc, tags: configTags, use, effect, schema } = found;
  const times = { createTime: key.createdAt, modifyTime: key.modifiedAt };
  return json(200, {
    ...itemOf(call, { ...name, key, ...found }),
    ...times,
    createUser,
    createIp: null,
    desc,
    use,
    effect,
    schema,
    configTags,
  });
}

export async function exportZip(call: NacosCall): Promise<HttpResponse> {
  const format = call.parameters.flag("exportV2") === true ? "current" : "old";
  return exportArchive(call.caller, await select(call, true), format);
}

/** As in Nacos, `ABORT` stops at the first configuration that exists, and keeps those before it. */
export async function importZip(call: NacosCall): Promise<HttpResponse> {
  const { parameters } = call;
  const policy = parameters.text("policy") || "ABORT";
  if (!["ABORT", "SKIP", "OVERWRITE"].includes(policy))
    throw invalidParameter("policy", "must be ABORT, SKIP or OVERWRITE");
  if (parameters.file === null)
    throw invalidParameter("file", "is required: upload the ZIP as multipart/form-data");
  const namespace = readNamespace(call.caller, parameters.text("namespace", "tenant"));
  const { configurations, unrecognized } = await readArchive(call.caller, parameters.file, namespace);
  const failData: object[] = [];
  const skipData: object[] = [];
  for (const { name, publication } of configurations) {
    const shown = { dataId: name.dataId, group: name.group };
    if (failData.length > 0) skipData.push(shown);
    else if (!(await publish(call, name, publication, policy === "OVERWRITE" ? always : ifAbsent)))
      (policy === "SKIP" ? skipData : failData).push(shown);
  }
  return consoleSuccess(call, {
    succCount: configurations.length - failData.length - skipData.length,
    skipCount: skipData.length,
    ...(failData.length > 0 && { failData }),
    ...(skipData.length > 0 && { skipData }),
    ...(unrecognized.length > 0 && {
      unrecognizedCount: unrecognized.length,
      unrecognizedData: unrecognized.map((itemName) => ({ itemName })),
    }),
  });
}
