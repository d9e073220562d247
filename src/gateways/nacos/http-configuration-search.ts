/** Searches configurations, and imports and exports them, as Nacos' console and scripts do. */

import { json, text, type Answer } from "../../ports/answer.ts";
import { RollcallError } from "../../lib/errors.ts";
import { exportArchive, readArchive, zipAnswer } from "./configuration-archive.ts";
import {
  always,
  findConfiguration,
  ifAbsent,
  listConfigurations,
  publish,
  type Listed,
} from "./configurations.ts";
import { consoleSuccess, success, type HttpCall } from "./http-call.ts";
import { nameIn, tenantIn } from "./http-configurations.ts";
import { namespaceOf, readNamespace, tenantOf } from "./names.ts";
import { invalidParameter, pageOf } from "./parameters.ts";
import { configurationIn, type Configuration } from "./stored-configuration.ts";
import { configurationKeyName } from "../../keyspace/configuration-keys.ts";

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

function select(call: HttpCall, isBlur: boolean): readonly Listed[] {
  const { parameters, caller } = call;
  const fits = isBlur ? matches : (wanted: string, value: string) => wanted === "" || wanted === value;
  const [dataId, group] = [parameters.text("dataId"), parameters.text("group", "groupName")];
  const [appName, content] = [parameters.text("appName"), parameters.text("config_detail")];
  const [ids, tags, types] = ["ids", "config_tags", "types"].map(
    (name) => new Set(listIn(parameters.text(name))),
  ) as [Set<string>, Set<string>, Set<string>];
  const named = listConfigurations(caller.registry, namespaceOf(call.caller, tenantIn(call))).filter((one) =>
    ids.size > 0 ? ids.has(idOf(one)) : fits(dataId, one.dataId) && fits(group, one.group),
  );
  if (named.length === 0) caller.confirmAbsence();
  if (appName === "" && content === "" && tags.size === 0 && types.size === 0) return named;
  return named.filter(({ key }) => {
    const found = configurationIn(key);
    return (
      found !== null &&
      (appName === "" || appName === found.appName) &&
      (types.size === 0 || types.has(found.type)) &&
      (tags.size === 0 || listIn(found.tags).some((tag) => tags.has(tag))) &&
      matches(content, found.content)
    );
  });
}

function itemOf(
  call: HttpCall,
  listed: Listed,
  { content, md5, encryptedDataKey, appName, type }: Configuration,
) {
  const { dataId, group, namespace } = listed;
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

/** The JSON of a page is built in one piece. */
const pageBytesMax = 32 * 1024 * 1024;

/** Nacos' `Page`. */
export function pageIn<Item>({ parameters }: HttpCall, all: readonly Item[]) {
  const pageNumber = Math.max(parameters.number("pageNo") ?? 1, 1);
  const pageSize = Math.max(parameters.number("pageSize") ?? 100, 1);
  const pagesAvailable = Math.ceil(all.length / pageSize);
  return { totalCount: all.length, pageNumber, pagesAvailable, pageItems: pageOf(all, pageNumber, pageSize) };
}

/** Version 2 does not wrap this response. */
export function search(call: HttpCall): Answer {
  const kind = call.parameters.text("search") || "blur";
  if (kind !== "blur" && kind !== "accurate") throw invalidParameter("search", "must be accurate or blur");
  const page = pageIn(call, select(call, kind === "blur"));
  if (page.pageItems.reduce((sum, { key }) => sum + key.value.length, 0) > pageBytesMax)
    throw new RollcallError("too_large", `A page can have ${pageBytesMax} bytes. Choose a smaller pageSize.`);
  const pageItems = page.pageItems.flatMap((listed) => {
    const found = configurationIn(listed.key);
    return found === null ? [] : [itemOf(call, listed, found)];
  });
  return json(200, { ...page, pageItems });
}

/** The names in a namespace, without contents. */
export function names(call: HttpCall): Answer {
  const items = select(call, false).map((listed) => {
    const { dataId, group, namespace, key } = listed;
    const { appName = "", type = "text" } = configurationIn(key) ?? {};
    const common = { id: idOf(listed), dataId, group, content: null, md5: null, encryptedDataKey: null };
    return {
      ...common,
      tenant: tenantOf(call.caller, namespace),
      appName,
      type,
      lastModified: key.modifiedAt,
    };
  });
  return success(call, items);
}

/** `show=all`. Nacos responds with an empty body if there is no such configuration. */
export function details(call: HttpCall): Answer {
  const { registry } = call.caller;
  const name = nameIn(call);
  const [key, found] = [registry.key(configurationKeyName(name)), findConfiguration(registry, name)];
  if (key === null || found === null) {
    call.caller.confirmAbsence();
    return text(200, "");
  }
  const { by: createUser, description: desc, tags: configTags, use, effect, schema } = found;
  const times = { createTime: key.createdAt, modifyTime: key.modifiedAt };
  return json(200, {
    ...itemOf(call, { ...name, key }, found),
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

export async function exportZip(call: HttpCall): Promise<Answer> {
  const format = call.parameters.flag("exportV2") === true ? "current" : "old";
  return zipAnswer(await exportArchive(select(call, true), format));
}

/** As in Nacos, `ABORT` stops at the first configuration that exists, and keeps those before it. */
export async function importZip(call: HttpCall): Promise<Answer> {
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
