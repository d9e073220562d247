/**
 * The history of a configuration in Nacos' form: one row for each insertion, update and deletion. The row of an update
 * or a deletion has the content from before it, so publishing that content undoes it.
 */

import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { findConfiguration, findDeleted } from "../configurations/configurations.ts";
import { absent, success, type NacosCall } from "./call.ts";
import { nameFields, nameIn } from "./configurations.ts";
import { pageIn } from "./parameters.ts";
import { md5Of, type Version } from "../configurations/stored-configuration.ts";

/** The newest first. */
function rowsOf(call: NacosCall) {
  const { view } = call.caller;
  const name = nameIn(call);
  const last = findConfiguration(view, name) ?? findDeleted(view, name);
  const versions: readonly Version[] = last === null ? [] : [last, ...last.earlier];
  const row = (version: Version, opType: "I" | "U" | "D", srcUser: string | null, at: number) => ({
    // A version has up to two rows.
    id: String(2 * (version.revision ?? version.modifiedAt) + (opType === "I" ? 0 : 1)),
    ...nameFields(call, name),
    appName: version.appName,
    md5: md5Of(version.content),
    content: version.content,
    srcIp: null,
    srcUser,
    opType,
    publishType: "formal",
    ...(call.api === "admin"
      ? { type: version.type, createTime: at, modifyTime: at }
      : {
          lastId: -1,
          createdTime: new Date(at).toISOString(),
          lastModifiedTime: new Date(at).toISOString(),
        }),
    encryptedDataKey: version.encryptedDataKey,
  });
  return versions.flatMap((version, i) => {
    const next = versions[i - 1];
    const rows = [];
    if (version.deleted !== undefined) rows.push(row(version, "D", version.deleted.by, version.deleted.at));
    else if (next !== undefined) rows.push(row(version, "U", next.by, next.modifiedAt));
    if (version.isFirst) rows.push(row(version, "I", version.by, version.modifiedAt));
    return rows;
  });
}

export function list(call: NacosCall): HttpResponse {
  const rows = rowsOf(call).map((row) => ({ ...row, content: null, md5: null }));
  return success(call, pageIn(call.parameters, rows));
}

export function read(call: NacosCall): HttpResponse {
  const id = call.parameters.required("nid");
  const row = rowsOf(call).find((one) => one.id === id);
  return row === undefined
    ? absent(call, "notFound", "The history has no row with this nid.")
    : success(call, row);
}

export function readNewest(call: NacosCall): HttpResponse {
  const [row] = rowsOf(call);
  return row === undefined
    ? absent(call, "notFound", "The configuration has no history.")
    : success(call, row);
}
