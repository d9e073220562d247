/** Searches configurations, and imports and exports them, as Nacos' console and scripts do. */

import { configurationKeyName, nacosKeysBelow } from "../../../state/keyspace/configuration-keys.ts";
import type { Key } from "../../../state/keyspace/model.ts";
import { text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import { readLimits } from "../../common/read-budget.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { longJson } from "../../../serving/listeners/http/long-response.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { mapInSteps, type Steps } from "../../../base/lib/steps.ts";
import { exportArchive, readArchive } from "../configurations/archive.ts";
import {
  always,
  decoded,
  findConfiguration,
  ifAbsent,
  listed,
  publish,
  searchConfigurations,
  type Listed,
} from "../configurations/configurations.ts";
import { consoleSuccess, failure, longSuccess, success, type NacosCall } from "./call.ts";
import { nameFields, nameIn, tenantIn } from "./configurations.ts";
import { namespaceOf, readNamespace } from "../names.ts";
import { invalidParameter, pageIn } from "./parameters.ts";
import type { Configuration } from "../configurations/stored-configuration.ts";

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

/** An empty text or set is no condition. */
function conditionsIn({ parameters, api }: NacosCall) {
  const names =
    api === "admin"
      ? { content: "configDetail", tags: "configTags", types: "type" }
      : { content: "config_detail", tags: "config_tags", types: "types" };
  return {
    dataId: parameters.text("dataId"),
    group: parameters.text("group", "groupName"),
    appName: parameters.text("appName"),
    content: parameters.text(names.content),
    ids: new Set(listIn(parameters.text("ids"))),
    tags: new Set(listIn(parameters.text(names.tags))),
    types: new Set(listIn(parameters.text(names.types))),
  };
}

async function select(call: NacosCall, isBlur: boolean): Promise<readonly Listed[]> {
  const { caller } = call;
  const fits = isBlur ? matches : (wanted: string, value: string) => wanted === "" || wanted === value;
  const { dataId, group, appName, content, ids, tags, types } = conditionsIn(call);
  const isPattern = (name: string): boolean => isBlur && name.includes("*");
  const known = {
    namespace: namespaceOf(caller, tenantIn(call)),
    group: ids.size > 0 || isPattern(group) ? "" : group,
    dataId: ids.size > 0 ? "" : isPattern(dataId) ? dataId.split("*", 1)[0]! : dataId,
  };
  const named = await searchConfigurations(caller, known, isPattern(dataId), (one) =>
    ids.size > 0 ? ids.has(idOf(one)) : fits(dataId, one.dataId) && fits(group, one.group),
  );
  if (named.length === 0) caller.requireCaughtUp();
  if (appName === "" && content === "" && tags.size === 0 && types.size === 0) return named;
  const selected = new Set<Key>();
  for await (const found of decoded(caller, await inTurns(mayMatch(content, named), caller)))
    if (
      (appName === "" || appName === found.appName) &&
      (types.size === 0 || types.has(found.type)) &&
      (tags.size === 0 || listIn(found.tags).some((tag) => tags.has(tag))) &&
      matches(content, found.content)
    )
      selected.add(found.key);
  return named.filter(({ key }) => selected.has(key));
}

/** What one step searches at most, beside its last value. */
const bytesPerStep = 64 * 1024;

/**
 * Leaves out configurations whose stored bytes lack the longest word of the pattern. JSON does not escape a word,
 * so a search of 10,000 configurations takes 16 ms instead of 117.
 */
function* mayMatch(pattern: string, configurations: readonly Listed[]): Steps<readonly Listed[]> {
  const words = pattern.split(/[^\p{L}\p{N}_.:= -]/u);
  const word = Buffer.from(words.reduce((longest, one) => (one.length > longest.length ? one : longest)));
  if (word.length === 0) return configurations;
  const found: Listed[] = [];
  let bytes = 0;
  for (const one of configurations) {
    const { value } = one.key;
    if (Buffer.from(value.buffer, value.byteOffset, value.length).includes(word)) found.push(one);
    bytes += value.length;
    if (bytes < bytesPerStep) continue;
    bytes = 0;
    yield;
  }
  return found;
}

/** Without conditions, it reads only the names on the page. */
async function selectPage(call: NacosCall, isBlur: boolean) {
  const { caller, parameters } = call;
  const isEmpty = (given: string | Set<string>): boolean =>
    given === "" || (given instanceof Set && given.size === 0);
  if (!Object.values(conditionsIn(call)).every(isEmpty))
    return pageIn(parameters, await select(call, isBlur));
  const namespace = namespaceOf(caller, tenantIn(call));
  const page = pageIn(parameters, caller.view.keys(nacosKeysBelow(namespace))!.keys);
  if (page.totalCount === 0) caller.requireCaughtUp();
  const pageItems = await inTurns(
    mapInSteps(page.pageItems, (key) => listed(namespace, key)),
    caller,
  );
  return { ...page, pageItems };
}

function timesOf({ createdAt, modifiedAt }: Key) {
  return { createTime: createdAt, modifyTime: modifiedAt };
}

/** The lists of the admin API have no contents. */
function itemOf(call: NacosCall, found: Listed & Configuration) {
  const { key, content, md5, encryptedDataKey, appName, type } = found;
  const others = call.api === "admin" ? timesOf(key) : { content, encryptedDataKey };
  return { id: idOf(found), ...nameFields(call, found), md5, appName, type, ...others };
}

/** Version 2 does not wrap this response. */
export async function search(call: NacosCall): Promise<HttpResponse> {
  const kind = call.parameters.text("search") || "blur";
  if (kind !== "blur" && kind !== "accurate") throw invalidParameter("search", "must be accurate or blur");
  const page = await selectPage(call, kind === "blur");
  const isAdmin = call.api === "admin";
  if (!isAdmin && page.pageItems.reduce((sum, { key }) => sum + key.value.length, 0) > readLimits.bytes)
    throw new RollcallError(
      "too_large",
      `A page can have ${readLimits.bytes} bytes. Choose a smaller pageSize.`,
    );
  const pageItems = [];
  for await (const found of decoded(call.caller, page.pageItems)) pageItems.push(itemOf(call, found));
  const data = { ...page, pageItems: pageItems.values() };
  return isAdmin ? longSuccess(call, data) : longJson(call, 200, data);
}

/** The names in a namespace, without contents. */
export async function names(call: NacosCall): Promise<HttpResponse> {
  const items = [];
  const leftOut = { content: null, md5: null, encryptedDataKey: null };
  for await (const found of decoded(call.caller, await select(call, false)))
    items.push({
      ...itemOf(call, found),
      ...(call.api !== "admin" && { ...leftOut, lastModified: found.modifiedAt }),
    });
  return longSuccess(call, items.values());
}

/** In version 1 this is `show=all`, which responds with an empty body if there is no such configuration. */
export function details(call: NacosCall): HttpResponse {
  const { view } = call.caller;
  const name = nameIn(call);
  const [key, found] = [view.key(configurationKeyName(name)), findConfiguration(view, name)];
  const isAdmin = call.api === "admin";
  if (key === null || found === null) {
    call.caller.requireCaughtUp();
    return isAdmin
      ? failure(call, "notFound", "Config not exist, please publish Config first.")
      : text(200, "");
  }
  const { content, encryptedDataKey, use, effect, schema } = found;
  return success(call, {
    ...itemOf(call, { ...name, key, ...found }),
    ...timesOf(key),
    content,
    encryptedDataKey,
    createUser: found.by,
    createIp: null,
    desc: found.description,
    configTags: found.tags,
    ...(!isAdmin && { use, effect, schema }),
  });
}

export async function exportZip(call: NacosCall): Promise<HttpResponse> {
  const format = call.api === "admin" || call.parameters.flag("exportV2") === true ? "current" : "old";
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
  const namespace = readNamespace(
    call.caller,
    (call.api === 1 && parameters.text("namespace")) || tenantIn(call),
  );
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
