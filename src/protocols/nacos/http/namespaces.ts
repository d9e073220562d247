/**
 * Namespaces over HTTP. A namespace needs no creation here: it is listed as soon as it has services or configurations.
 * Creating one stores its display name and description, and lists it while it is empty.
 */

import { randomUUID } from "node:crypto";
import { z } from "zod";
import { isReserved } from "../../../base/lib/reserved.ts";
import {
  configurationCounts,
  nacosKeyName,
  nacosKeysBelow,
  namesInKey,
} from "../../../state/keyspace/configuration-keys.ts";
import { compareText } from "../../../base/lib/names.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { parseWith } from "../../../serving/input/json.ts";
import { text } from "../../../serving/input/schema-parts.ts";
import { changeKeys, type Decision } from "../change-keys.ts";
import { countConfigurations } from "../configurations/configurations.ts";
import { absent, consoleSuccess, failure, success, type NacosCall } from "./call.ts";
import { namespaceOf, readNamespace, tenantOf } from "../names.ts";
import { putRecord, recordIn, allRecords, recordWriter } from "../records.ts";

const folder = ".namespaces";
const namespaceRecord = z.object({ namespaceName: text(128), namespaceDesc: text(256, 0) });

/** Whether the token covers some services or configurations of the namespace. */
function isVisible({ caller: { rights } }: NacosCall, namespace: string): boolean {
  return (["services", "configurations"] as const).some(
    (kind) => rights.prefixesWithin({ kind, namespace, name: "" }).length > 0,
  );
}

/** The record belongs to whoever may write all configurations of the namespace. */
function changeRecord(
  call: NacosCall,
  namespace: string,
  decide: (keyName: string) => Decision<HttpResponse>,
): Promise<HttpResponse> {
  const { caller } = call;
  caller.must("write", { kind: "configurations", namespace, name: "" });
  const keyName = nacosKeyName(folder, namespace);
  return changeKeys({ caller: recordWriter(caller) }, [keyName], () => decide(keyName));
}

function recordOf(call: NacosCall, namespace: string) {
  if (!isVisible(call, namespace)) return null;
  return recordIn(namespaceRecord, allRecords(call.caller).key(nacosKeyName(folder, namespace)));
}

function exists(call: NacosCall, namespace: string): boolean {
  const { view } = call.caller;
  if (!isVisible(call, namespace)) return false;
  if (namespace === "default" || recordOf(call, namespace) !== null) return true;
  return view.serviceCount(namespace) > 0 || countConfigurations(view, namespace) > 0;
}

function describe(call: NacosCall, namespace: string, configCount: number): object {
  const record = recordOf(call, namespace);
  const id = tenantOf(call.caller, namespace);
  return {
    namespace: call.api === "admin" ? id || "public" : id,
    namespaceShowName: record?.namespaceName ?? (id || "public"),
    namespaceDesc: record?.namespaceDesc ?? null,
    // Nacos' default. Neither it nor this gateway enforces it.
    quota: 200,
    configCount,
    type: id === "" ? 0 : 2,
  };
}

/** Version 1 has three reads at one path. */
export function readAny(call: NacosCall): HttpResponse {
  const { parameters } = call;
  if (parameters.text("show") === "all") return read(call);
  if (parameters.flag("checkNamespaceIdExist") !== true) return list(call);
  return success(call, isTaken(call, parameters.text("customNamespaceId")));
}

export function check(call: NacosCall): HttpResponse {
  return success(call, Number(isTaken(call, call.parameters.text("namespaceId"))));
}

/** Scripts ask this before they create a namespace, so it is true only if creating would fail. */
function isTaken(call: NacosCall, id: string): boolean {
  if (id === "default") return true;
  if (id !== "" && (namespaceOf(call.caller, id) === "default" || recordOf(call, id) !== null)) return true;
  call.caller.requireCaughtUp();
  return false;
}

export function list(call: NacosCall): HttpResponse {
  const { view } = call.caller;
  const counts = configurationCounts(allRecords(call.caller), view);
  const created = (allRecords(call.caller).keys(nacosKeysBelow(folder))?.keys ?? []).map(
    ({ name }) => namesInKey(name).at(-1) ?? "",
  );
  const withServices = view.namespaces().map(({ name }) => name);
  const others = [...counts.keys(), ...created, ...withServices].filter((name) => !isReserved(name));
  const names = [...new Set(["default", ...others.sort(compareText)])].filter((name) =>
    isVisible(call, name),
  );
  return consoleSuccess(
    call,
    names.map((name) => describe(call, name, counts.get(name) ?? 0)),
  );
}

export function read(call: NacosCall): HttpResponse {
  const namespace = namespaceOf(call.caller, call.parameters.text("namespaceId"));
  if (!exists(call, namespace)) return absent(call, "noNamespace", `namespaceId [ ${namespace} ] not exist`);
  return success(call, describe(call, namespace, countConfigurations(call.caller.view, namespace)));
}

function recordFrom({ parameters }: NacosCall): object {
  return parseWith(namespaceRecord, {
    namespaceName: parameters.text("namespaceName", "namespaceShowName"),
    namespaceDesc: parameters.text("namespaceDesc"),
  });
}

export function create(call: NacosCall): Promise<HttpResponse> {
  const namespace = readNamespace(
    call.caller,
    call.parameters.text("customNamespaceId", "namespaceId").trim() || randomUUID(),
  );
  const record = recordFrom(call);
  return changeRecord(call, namespace, (name) => {
    if (namespace !== "default" && recordOf(call, namespace) === null)
      return { operations: [putRecord(name, record)], result: success(call, true) };
    const kind = call.api === "admin" ? "namespaceExists" : "illegalNamespace";
    const exists = failure(call, kind, `The namespace ${namespace} exists already.`);
    return { operations: [], result: call.api === 1 ? success(call, false) : exists };
  });
}

export function update(call: NacosCall): Promise<HttpResponse> {
  const namespace = readNamespace(
    call.caller,
    call.parameters.required(call.api === 1 ? "namespace" : "namespaceId"),
  );
  const record = recordFrom(call);
  return changeRecord(call, namespace, (name) =>
    exists(call, namespace)
      ? { operations: [putRecord(name, record)], result: success(call, true) }
      : { operations: [], result: failure(call, "noNamespace", `namespaceId [ ${namespace} ] not exist`) },
  );
}

/** As in Nacos, its services and configurations stay. */
export function remove(call: NacosCall): Promise<HttpResponse> {
  const namespace = readNamespace(call.caller, call.parameters.required("namespaceId"));
  return changeRecord(call, namespace, (name) => ({
    operations: [{ kind: "delete", name }],
    result: success(call, true),
  }));
}
