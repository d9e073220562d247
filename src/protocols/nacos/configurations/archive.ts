/**
 * Imports and exports configurations in Nacos' ZIP format: a file `GROUP/DATA_ID` for each, and their other fields in
 * `.metadata.yml`. Nacos' older format has only application names, in `.meta.yml`.
 */

import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import type { ConfigurationName } from "../../../state/keyspace/configuration-keys.ts";
import { keyspaceLimits } from "../../../state/keyspace/limits.ts";
import { decodeText } from "../../../base/text/decode-text.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { printableLine } from "../../../base/lib/printable.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { HttpResponse } from "../../../serving/listeners/http/response.ts";
import { metadataFile, readMetadata } from "./archive-metadata.ts";
import { readName, readPublication } from "./fields.ts";
import type { Caller } from "../../../serving/contract.ts";
import { inTurns } from "../../../serving/overload/long-work.ts";
import { configurationResource, type Listed, type Publication } from "./configurations.ts";
import { decodeConfiguration } from "./stored-configuration.ts";
import { filesInZip, unzip, zippedFilesMax, zipTexts, type ZippedFile } from "./zip.ts";

const oldMetadataFile = ".meta.yml";

/** Enough for 10,000 configurations with long descriptions. */
const metadataBytesMax = 16 * 1024 * 1024;

type FileName = Pick<ConfigurationName, "group" | "dataId">;

/** Nacos' own names never have these characters. Escaping them keeps every file inside the folder of its group. */
function pathOf({ group, dataId }: FileName): string {
  return [group, dataId].map((name) => name.replaceAll(/[%/\\]/g, encodeURIComponent)).join("/");
}

function nameAt(path: string): FileName | null {
  const [group, dataId, ...more] = path
    .split("/")
    .map((name) => name.replaceAll(/%(25|2F|5C)/g, decodeURIComponent));
  return group && dataId && more.length === 0 ? { group, dataId } : null;
}

/** Throws `too_large` for more configurations than a ZIP can hold. */
export async function exportArchive(
  caller: Caller,
  listed: readonly Listed[],
  format: "current" | "old",
): Promise<HttpResponse> {
  // One file is for the metadata.
  if (listed.length >= zippedFilesMax)
    throw new RollcallError(
      "too_large",
      `One export can have ${zippedFilesMax - 1} configurations, and ${listed.length} match. Export them in parts.`,
    );
  caller.signal.throwIfAborted();
  const body = await inTurns(zipTexts(filesOf(listed, format)), caller);
  const time = new Date().toISOString().replaceAll(/\D/g, "").slice(0, 14);
  const headers = { "Content-Disposition": `attachment;filename=nacos_config_export_${time}.zip` };
  return { kind: "whole", status: 200, headers, content: { mediaType: "application/zip", body } };
}

function* filesOf(listed: readonly Listed[], format: "current" | "old"): Iterable<readonly [string, string]> {
  const items: string[] = [];
  for (const { group, dataId, key } of listed) {
    const found = decodeConfiguration(key);
    if (found === null) continue;
    yield [pathOf({ group, dataId }), found.content];
    const { type, appName, description: desc, tags: configTags, encryptedDataKey } = found;
    const fields = Object.entries({ appName, configTags, dataId, desc, encryptedDataKey, group, type });
    // Nacos reads YAML 1.1, in which a bare `no` is a boolean.
    const item = [Object.fromEntries(fields.filter(([, value]) => value !== ""))];
    if (format === "current") items.push(stringify(item, { version: "1.1", lineWidth: 0 }));
    else if (appName !== "") items.push(`${oldMetadataKey({ group, dataId })}=${printableLine(appName)}\r\n`);
  }
  if (items.length === 0) return;
  yield format === "current"
    ? [metadataFile, `metadata:\n${items.join("")}`]
    : [oldMetadataFile, items.join("")];
}

function oldMetadataKey({ group, dataId }: FileName): string {
  return `${group}.${dataId.replace(/\.(?=[^.]*$)/, "~")}.app`;
}

interface Archive {
  readonly configurations: readonly { readonly name: ConfigurationName; readonly publication: Publication }[];
  /** Files that are not configurations, and items of the metadata that have no file or are repeated. */
  readonly unrecognized: readonly string[];
}

/** Validates everything before anything is imported. Throws `invalid_argument`, `too_large` or `forbidden`. */
export async function readArchive(caller: Caller, zip: Uint8Array, namespace: string): Promise<Archive> {
  return inTurns(archiveIn(caller, await filesInZip(zip), namespace), caller);
}

function* archiveIn(
  caller: Caller,
  files: ReadonlyMap<string, ZippedFile>,
  namespace: string,
): Steps<Archive> {
  const root = rootOf([...files.keys()].filter((path) => !addedBySystem.test(path)));
  const metadata = yield* metadataText(files.get(root + metadataFile));
  const listed = metadata === undefined ? [] : yield* readMetadata(metadata);
  const items = new Map(listed.map((item) => [pathOf(item), item]));
  const appNames = readOldMetadata((yield* metadataText(files.get(root + oldMetadataFile))) ?? "");
  const configurations = [];
  const unrecognized = [...items.keys()].filter((path) => !files.has(root + path));
  for (const item of listed)
    if (!isDeepStrictEqual({ ...items.get(pathOf(item)), line: item.line }, item))
      unrecognized.push(`${metadataFile} line ${item.line} (${pathOf(item)} is repeated further down)`);
  for (const file of files.values()) {
    yield;
    const path = file.path.startsWith(root) ? file.path.slice(root.length) : "";
    if (path === metadataFile || path === oldMetadataFile) continue;
    const name = nameAt(path);
    const item = items.get(path);
    if (item === undefined && addedBySystem.test(file.path)) continue;
    if (name === null || (metadata !== undefined && item === undefined)) {
      unrecognized.push(file.path);
      continue;
    }
    // The content is a value, so it keeps its line breaks and its byte order mark.
    const bytes = yield* unzip(file, keyspaceLimits.keyValueBytes);
    if (!isUtf8(bytes))
      throw new RollcallError("invalid_argument", `${file.path} is not UTF-8. Save it as UTF-8.`);
    const content = bytes.toString();
    const fields = item ?? {
      type: typeByExtension(name.dataId),
      appName: appNames.get(oldMetadataKey(name)),
    };
    try {
      const publication = readPublication({ ...fields, config_tags: item?.configTags, content });
      configurations.push({ name: readName({ namespace }, name), publication });
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      throw new RollcallError(error.code, `${path} cannot be imported: ${error.message}`);
    }
  }
  if (configurations.length === 0)
    throw new RollcallError(
      "invalid_argument",
      "The ZIP has no configurations. Each is a file GROUP/DATA_ID.",
    );
  caller.signal.throwIfAborted();
  for (const { name } of configurations) caller.must("write", configurationResource(name));
  return { configurations, unrecognized };
}

/** The files that macOS and Windows add to a folder, or to its ZIP. */
const addedBySystem = /(?:^|\/)(?:__MACOSX\/|(?:\.DS_Store|\._[^/]*|Thumbs\.db)$)/;

/**
 * The folder of the archive that has the groups, with a slash at its end, or "". An export that was unpacked is often
 * packed again with its folder. Throws `invalid_argument` if that folder is not certain.
 */
function rootOf(paths: readonly string[]): string {
  const all = paths.map((path) => path.split("/"));
  const metadata = all.filter((parts) => [metadataFile, oldMetadataFile].includes(parts.at(-1)!));
  if (metadata.some((parts) => parts.length === 1)) return "";
  // Without metadata only the depth tells, because a configuration is GROUP/DATA_ID.
  const folders =
    metadata.length > 0
      ? metadata.map((parts) => parts.slice(0, -1))
      : all.filter((parts) => parts.length > 1).map((parts) => parts.slice(0, -2));
  const [root = "", other] = new Set(folders.map((parts) => parts.map((part) => `${part}/`).join("")));
  if (other === undefined) return root;
  const [one, two] = [root, other].map((folder) => (folder === "" ? "at its top" : `in ${folder}`));
  throw new RollcallError(
    "invalid_argument",
    `The ZIP seems to have one export ${one} and another ${two}. Pack one export, with a file GROUP/DATA_ID for each configuration.`,
  );
}

function* metadataText(file: ZippedFile | undefined): Steps<string | undefined> {
  if (file === undefined) return undefined;
  const bytes = yield* unzip(file, metadataBytesMax);
  try {
    return decodeText(bytes);
  } catch (error) {
    throw new RollcallError("invalid_argument", `${file.path} cannot be read: ${(error as Error).message}.`);
  }
}

function readOldMetadata(text: string): ReadonlyMap<string, string | undefined> {
  const pairs = text.split(/[\r\n]+/).map((line) => line.split(/=(.*)/));
  return new Map(pairs.map(([key = "", value]) => [key, value]));
}

function typeByExtension(dataId: string): string {
  const extension = /\.(json|xml|yaml|yml|html|properties|toml)$/.exec(dataId)?.[1] ?? "text";
  return extension === "yml" ? "yaml" : extension;
}
