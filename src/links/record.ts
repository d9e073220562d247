/**
 * What a cluster stores of a link: a service with the link's name in the namespace `rollcall.links`. Its instance
 * `settings` is the record, and each running process is another instance.
 */

import { permanentMark } from "../base/lib/reserved.ts";
import { RegistryError } from "../client/errors.ts";
import { instancePath, servicesPath } from "../client/cluster/paths.ts";
import type { Registry } from "../client/registry.ts";
import type { DeclarationChange } from "../client/types.ts";
import { digestsIn, recordId, type KeysDirection, type Question } from "../api/diagnosis/links.ts";
import { ledgerService, linksNamespace } from "../base/lib/link-marks.ts";
import { rollcall } from "../base/lib/own-command.ts";
import { isUnder } from "../base/lib/link-prefixes.ts";
import { hostsOf, parseAddress } from "./address.ts";
import { LinkError } from "./link-error.ts";
import { defaultSettings, providerPrefixes, type LinkSettings } from "./settings.ts";

export interface LinkRecord {
  /** The settings of the process that worked last. */
  readonly settings: LinkSettings;
  /** `NAME@CLUSTER`, on the copies in the other registry. It is stored, because a restore changes the cluster's id. */
  readonly mark: string;
  readonly keysDirection: KeysDirection;
  /** Whether it has ever exported to Kubernetes, so that there may be Services to remove. */
  readonly hasExported: boolean;
}

export interface StoredRecord extends LinkRecord {
  readonly revision: number;
  /** Whether the last reversal may have skipped the comparison. */
  readonly wasForced: boolean;
  /** `HOST:PORT` of the other registry. Empty until a process has read it. See `known-registry.ts`. */
  readonly hosts: readonly string[];
  /** A text that changes whenever the question is asked. Empty if it never was. See `questions.ts`. */
  readonly questions: Readonly<Record<Question, string>>;
  /** The digests of the notes that an operator has acknowledged. */
  readonly acknowledged: readonly string[];
}

const dayMs = 86_400_000;

/** The namespace defaults to that of links. */
interface Place {
  readonly namespace?: string;
  readonly service: string;
  readonly id: string;
}

/** Stores an instance that the members renew. */
export async function storePermanently(
  registry: Registry,
  name: Place,
  { tags, metadata }: Pick<DeclarationChange, "tags" | "metadata">,
  { signal, isNew = false }: { readonly signal: AbortSignal; readonly isNew?: boolean },
): Promise<void> {
  await registry.call({
    method: "PUT",
    path: instancePath({ namespace: linksNamespace, ...name }),
    headers: isNew ? { "if-none-match": "*" } : {},
    body: {
      host: "link",
      port: 0,
      ttlMs: dayMs,
      tags,
      metadata: { ...metadata, [permanentMark[0]]: permanentMark[1] },
    },
    signal,
  });
}

/** Does nothing if the instance exists. */
export async function createPermanently(
  registry: Registry,
  name: Place,
  declared: Pick<DeclarationChange, "tags" | "metadata">,
  signal: AbortSignal,
): Promise<void> {
  await storePermanently(registry, name, declared, { signal, isNew: true }).catch((error) => {
    if (!(error instanceof RegistryError) || error.code !== "precondition_failed") throw error;
  });
}

export async function readRecord(
  registry: Registry,
  name: string,
  signal: AbortSignal,
): Promise<StoredRecord | null> {
  try {
    const place = { namespace: linksNamespace, service: name, id: recordId };
    const { metadata, revision } = await registry.instance(place, { consistency: "linearizable", signal });
    const settings = { ...defaultSettings, ...(JSON.parse(metadata["settings"] ?? "") as LinkSettings) };
    return {
      settings,
      // Releases up to 1.3 stored only the URL.
      hosts: metadata["hosts"]?.split(",").filter(Boolean) ?? hostsOf(settings.url),
      mark: metadata["mark"] ?? "",
      keysDirection: metadata["keysDirection"] === "out" ? "out" : "in",
      hasExported: metadata["hasExported"] === "true",
      revision,
      wasForced: metadata["wasForced"] === "true",
      acknowledged: digestsIn(metadata["acknowledged"]),
      questions: { survey: metadata["survey"] ?? "", comparison: metadata["comparison"] ?? "" },
    };
  } catch (error) {
    if (error instanceof RegistryError && error.status === 404) return null;
    throw error;
  }
}

/** It exists from `links remove` until `links allow`. It takes the place of the ledger, so it needs no other right. */
export function removalOf(name: string): Required<Place> {
  return { namespace: linksNamespace, service: ledgerService(name), id: "removal" };
}

/** A unit file may start the old command again. As a new link, it would bring back the keys that were deleted here. */
async function mustNotBeRemoved(registry: Registry, name: string, signal: AbortSignal): Promise<void> {
  try {
    await registry.instance(removalOf(name), { consistency: "linearizable", signal });
  } catch (error) {
    if (error instanceof RegistryError && error.status === 404) return;
    throw error;
  }
  throw new LinkError(
    `The link ${name} was removed. Remove what starts it. To copy from the other registry again, first run: ${rollcall} links allow ${name}`,
  );
}

/**
 * The record for a run with these settings. It is not stored yet. Throws a LinkError if they would strand copies, or if the
 * link was removed.
 */
export async function recordFor(
  registry: Registry,
  name: string,
  { isNamespaceFromUrl, movedFrom: _, ...given }: LinkSettings,
  signal: AbortSignal,
): Promise<LinkRecord> {
  const stored = await readRecord(registry, name, signal);
  // Second, because a removal writes this before it deletes the record.
  await mustNotBeRemoved(registry, name, signal);
  const settings = isNamespaceFromUrl && stored ? { ...given, namespace: stored.settings.namespace } : given;
  const hasExported = stored?.hasExported === true || Object.keys(settings.exports).length > 0;
  if (stored === null) {
    const { kind, path } = parseAddress(settings.url);
    // A link that exists keeps its URL, in which this name stands for `public`.
    if (kind === "nacos" && path === "default")
      throw new LinkError(
        "A link cannot read the Nacos namespace whose id is default. If you mean the namespace public, end the URL with /public.",
      );
    const { source } = await registry.call({
      method: "GET",
      path: servicesPath(linksNamespace),
      query: "?limit=1",
      signal,
    });
    return { settings, mark: `${name}@${source.cluster}`, keysDirection: "in", hasExported };
  }
  const conflict = conflictBetween(stored.settings, settings);
  if (conflict !== null)
    throw new LinkError(
      `The link ${name} exists with ${conflict}. Choose another name, or remove that link first.`,
    );
  return { ...stored, settings, hasExported };
}

function conflictBetween(stored: LinkSettings, given: LinkSettings): string | null {
  const [before, now] = [parseAddress(stored.url), parseAddress(given.url)];
  if (before.kind !== now.kind || before.path !== now.path) return `the URL ${stored.url}`;
  if (stored.namespace !== given.namespace) return `the namespace ${stored.namespace}`;
  if (stored.region !== given.region) return "another --region";
  const lost = providerPrefixes(now.kind, stored).find(
    (one) => !isUnder(now.kind, providerPrefixes(now.kind, given), one),
  );
  return lost === undefined ? null : `the prefix "${lost}"`;
}

/** Does nothing if the record exists. */
export async function createRecord(
  registry: Registry,
  name: string,
  record: LinkRecord,
  signal: AbortSignal,
): Promise<void> {
  const { mark, keysDirection, settings } = record;
  // Gateways find the regions by these two fields.
  const region = parseAddress(settings.url).kind === "rollcall" && {
    region: settings.region ?? name,
    namespace: settings.namespace,
  };
  const metadata = { ...settingsFields(record), mark, keysDirection, hosts: "", ...region };
  await createPermanently(registry, { service: name, id: recordId }, { metadata }, signal);
}

export function storeSettings(
  registry: Registry,
  name: string,
  record: LinkRecord,
  signal: AbortSignal,
): Promise<void> {
  return patch(registry, name, settingsFields(record), signal);
}

export function storeKeysDirection(
  registry: Registry,
  name: string,
  keysDirection: KeysDirection,
  signal: AbortSignal,
  wasForced = false,
): Promise<void> {
  return patch(registry, name, { keysDirection, wasForced: String(wasForced) }, signal);
}

export function storeHosts(
  registry: Registry,
  name: string,
  hosts: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  return patch(registry, name, { hosts: hosts.join(",") }, signal);
}

export function storeForced(registry: Registry, name: string, signal: AbortSignal): Promise<void> {
  return patch(registry, name, { wasForced: "true" }, signal);
}

function settingsFields({ settings, hasExported }: LinkRecord): Record<string, string> {
  return {
    url: settings.url,
    settings: JSON.stringify(settings),
    ...(hasExported && { hasExported: "true" }),
  };
}

async function patch(
  registry: Registry,
  service: string,
  metadata: Record<string, string>,
  signal: AbortSignal,
): Promise<void> {
  const path = instancePath({ namespace: linksNamespace, service, id: recordId });
  await registry.call({ method: "PATCH", path, body: { metadata }, signal });
}
