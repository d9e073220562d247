/** `rollcall links run`, `settle`, `clean` and `remove`: turns options into a link, and its failures into exit statuses. */

import { serveMetrics } from "../metrics-port.ts";
import { createSecureContext } from "node:tls";
import { Registry, RegistryError } from "../../client/registry.ts";
import { instancePath } from "../../client/cluster/paths.ts";
import type { HostAndPort } from "../../base/lib/host-and-port.ts";
import { counted } from "../../base/lib/in-words.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { parseAddress } from "../../links/address.ts";
import { LinkError, reasonOf } from "../../links/link-error.ts";
import { LinkProcess } from "../../links/link.ts";
import { dryRun, removeCopiesOf, removeLink, type Step } from "../../links/operations.ts";
import { readRecord, removalOf, type LinkRecord } from "../../links/record.ts";
import { checkSettings, withDefaultNamespace, type LinkSettings } from "../../links/settings.ts";
import { settleKeys, type Settlement } from "../../links/settle.ts";
import type { LinkContext } from "../../links/context.ts";
import { LinkMetrics } from "../../links/metrics.ts";
import { createLogger, silentLogger } from "../../base/observability/logger.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import type { Context } from "../context.ts";
import { readFirstLine, readPem } from "../../base/config/text-file.ts";
import { cleanToken, tokenRule } from "../../base/lib/access-token.ts";
import { CommandFailure, exitCodeOf, exitCodes } from "../exit-codes.ts";
import { existingLink } from "./link-status.ts";
import { note } from "../output/output.ts";

export interface CredentialOptions {
  readonly remoteUser?: string;
  readonly remoteSecretFile?: string;
  readonly remoteCaFile?: string;
  readonly remoteCertFile?: string;
  readonly remoteKeyFile?: string;
}

export interface RunOptions extends CredentialOptions, Pick<LinkSettings, "direction" | "selector" | "rank"> {
  readonly isNamespaceGiven: boolean;
  readonly dryRun?: true;
  readonly service?: readonly string[];
  readonly exclude?: readonly string[];
  readonly gateway?: string;
  readonly movedFrom?: string;
  readonly prefix?: readonly string[];
  readonly keys?: readonly string[];
  readonly allKeys?: true;
  readonly export?: readonly string[];
  readonly region?: string;
  readonly failover?: LinkSettings["failover"];
  readonly hold: number;
  readonly poll: number;
  readonly metricsListen?: HostAndPort;
}

export interface RemoveOptions extends CredentialOptions {
  readonly hereOnly?: true;
}

export interface SettleOptions extends CredentialOptions, Pick<Settlement, "keep"> {
  readonly prefix?: true;
  readonly delete?: true;
  readonly yes?: true;
  readonly dryRun?: true;
}

export async function run(context: Context, name: string, url: string, options: RunOptions): Promise<void> {
  let settings: LinkSettings;
  try {
    settings = settingsOf(url, context.namespace, options);
    if (!options.isNamespaceGiven) settings = withDefaultNamespace(settings);
    checkSettings(name, settings);
    mustProtectToken(context, settings);
  } catch (error) {
    throw error instanceof LinkError ? new CommandFailure(exitCodes.usage, error.message) : error;
  }
  const credentials = await credentialsOf(options, url);
  await withLink(context, name, async (link, signal) => {
    if (options.dryRun) return printSteps(context, await dryRun({ ...link, credentials }, settings, signal));
    const logger = createLogger({ level: "info", format: "auto", fields: { link: name } });
    const process = new LinkProcess({ ...link, credentials, logger }, settings);
    if (options.metricsListen !== undefined) {
      const metrics = new LinkMetrics(name);
      await serveMetrics(options.metricsListen, metrics.contentType, () => metrics.render(process.sample()));
    }
    try {
      await process.run(signal);
    } finally {
      await logger.written();
    }
  });
}

/** The gateway gets the token too. */
function mustProtectToken({ connection: { ca } }: Context, { gateway }: LinkSettings): void {
  if (ca === undefined || gateway === null || /^\w+\+/.test(gateway)) return;
  const { kind } = parseAddress(gateway);
  throw new LinkError(
    `${ca} names a CA, but the token would go to ${gateway} without TLS. Begin --gateway with ${kind}+tls://, or with ${kind}+plain:// if that port has no TLS.`,
  );
}

function settingsOf(url: string, namespace: string, options: RunOptions): LinkSettings {
  const { direction, selector, rank, region = null, gateway = null, keys = [], failover = {} } = options;
  const exports = (options.export ?? []).map((text) => {
    const [, service = text, name = text] = /^(.+)=([^=]*)$/.exec(text) ?? [];
    return [service, name] as const;
  });
  return {
    url,
    movedFrom: options.movedFrom,
    namespace,
    direction,
    services: options.service ?? [],
    excluded: options.exclude ?? [],
    gateway,
    prefixes: options.prefix ?? [],
    keys: options.allKeys === true ? [parseAddress(url).kind === "zookeeper" ? "/" : ""] : keys,
    selector,
    exports: Object.fromEntries(exports),
    region,
    failover,
    rank,
    holdMs: options.hold,
    pollMs: options.poll,
  };
}

function printSteps({ printTable, isJson }: Context, steps: readonly Step[], isDryRun = true): void {
  printTable({
    rows: steps,
    json: { steps },
    columns: [
      { title: "FLOW", of: ({ flow }) => flow },
      { title: "ACTION", of: ({ action }) => action },
      { title: "NAME", of: ({ id }) => id, isName: true },
      { title: "REMARK", of: ({ why }) => why },
    ],
  });
  if (isDryRun && !isJson) note(`Dry run: ${counted(steps.length, "step")}. Nothing was written.`);
}

export async function settle(
  context: Context,
  name: string,
  names: readonly string[],
  options: SettleOptions,
): Promise<void> {
  const { keep, prefix: arePrefixes = false, delete: mayDelete = false, dryRun: isDryRun = false } = options;
  const credentials = await credentialsOf(options, (await existingLink(context.api, name)).url);
  await withLink(context, name, async (link, signal) => {
    const record = await recordWithKeys(link.registry, name, signal);
    const settlement = { keep, names, arePrefixes, mayDelete, mayDeleteMost: options.yes === true, isDryRun };
    const { steps, unknown } = await settleKeys({ ...link, credentials }, record, settlement, signal).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        throw new LinkError(`Not all keys were settled: ${reasonOf(error)}`);
      },
    );
    printSteps(context, steps, isDryRun);
    const open = steps.filter(({ action }) => action === "skip").length;
    if (open > 0) throw new CommandFailure(exitCodes.conflict, `Not settled: ${counted(open, "key")}.`);
    if (unknown.length === 0) return;
    const message = `Neither side lists ${unknown.join(", ")} among the persistent keys that --keys covers.`;
    // That is also the result of an earlier run that has deleted them.
    if (mayDelete) note(message);
    else throw new CommandFailure(exitCodes.notFound, message);
  });
}

export async function recordWithKeys(
  registry: Registry,
  name: string,
  signal: AbortSignal,
): Promise<LinkRecord> {
  const record = await storedRecord(registry, name, signal);
  if (record.settings.keys.length > 0) return record;
  throw new LinkError(`The link ${name} copies no persistent keys: it runs without --keys.`);
}

export async function clean(
  context: Context,
  name: string,
  mark: string,
  options: CredentialOptions,
): Promise<void> {
  const credentials = await credentialsOf(options, (await existingLink(context.api, name)).url);
  await withLink(context, name, async (link, signal) => {
    const record = await storedRecord(link.registry, name, signal);
    const copies = await removeCopiesOf({ ...link, credentials }, record, mark, signal);
    if (copies === 0)
      throw new CommandFailure(
        exitCodes.notFound,
        `${record.settings.url} has no copies of ${mark}. To list the marks: ${rollcall} links status ${name}`,
      );
    context.printDone(`${copies} ${copies === 1 ? "copy" : "copies"} of ${mark} removed.`, {
      name,
      mark,
      copies,
    });
  });
}

export async function remove(context: Context, name: string, options: RemoveOptions): Promise<void> {
  const { url, report, standbys } = await existingLink(context.api, name);
  if (report !== null || standbys > 0)
    throw new CommandFailure(
      exitCodes.conflict,
      `The link ${name} still runs. Stop all its processes first.`,
    );
  const credentials = await credentialsOf(options, url);
  await withLink(context, name, async (link, signal) => {
    const record = await storedRecord(link.registry, name, signal);
    const copies = await removeLink({ ...link, credentials }, record, {
      isHereOnly: options.hereOnly === true,
      signal,
    });
    context.printDone(`The link ${name} was removed, with ${copies} ${copies === 1 ? "copy" : "copies"}.`, {
      name,
      copies,
    });
  });
}

export async function allow({ api, printDone }: Context, name: string): Promise<void> {
  const removal = removalOf(name);
  const path = instancePath(removal);
  await api.get(`${path}?consistency=linearizable`).catch((error: unknown) => {
    if (!(error instanceof CommandFailure) || error.exitCode !== exitCodes.notFound) throw error;
    throw new CommandFailure(exitCodes.notFound, `No link ${name} is marked as removed.`);
  });
  await api.write("DELETE", path);
  printDone(
    `The link ${name} can run again. It copies persistent keys into this cluster, as every new link does.`,
    { name },
    [name],
  );
}

async function storedRecord(registry: Registry, name: string, signal: AbortSignal): Promise<LinkRecord> {
  const record = await readRecord(registry, name, signal);
  if (record === null) throw new CommandFailure(exitCodes.notFound, `There is no link ${name}.`);
  return record;
}

export async function withLink(
  { connection: { servers, token, timeoutMs } }: Context,
  name: string,
  work: (link: Omit<LinkContext, "credentials">, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  const ignoreSignals = onStopSignals(() => {
    ignoreSignals();
    stop.abort(new CommandFailure(130, ""));
  });
  const registry = new Registry(
    {
      servers,
      token: token ?? undefined,
      timeoutMs,
      clientName: `link ${name}`,
      deregisterOnExit: false,
    },
    { variables: {} },
  );
  try {
    await work({ name, registry, token, logger: silentLogger }, stop.signal);
  } catch (error) {
    if (error instanceof LinkError) throw new CommandFailure(exitCodes.failed, error.message);
    if (!(error instanceof RegistryError)) throw error;
    throw new CommandFailure(
      error.status === null ? exitCodes.unavailable : exitCodeOf(error.status, error.outcome),
      error.message,
    );
  } finally {
    await registry.close();
    ignoreSignals();
  }
}

/** The secret is read again for each request, because Kubernetes rotates its tokens. */
async function credentialsOf(options: CredentialOptions, url: string): Promise<LinkContext["credentials"]> {
  const {
    remoteUser: user = "",
    remoteSecretFile: file,
    remoteCaFile,
    remoteCertFile,
    remoteKeyFile,
  } = options;
  const secret = async (): Promise<string | null> =>
    (file === undefined ? process.env["ROLLCALL_REMOTE_SECRET"]?.trim() : readFirstLine(file, file)) || null;
  try {
    const { kind, isTls } = parseAddress(url);
    const [ca, cert, key] = [remoteCaFile, remoteCertFile, remoteKeyFile].map(
      (one) => one && Buffer.from(readPem(one, one)),
    );
    if (!isTls && (ca ?? cert ?? key) !== undefined)
      throw new Error(`certificates need a URL that begins with ${kind}+tls://`);
    if ((cert === undefined) !== (key === undefined))
      throw new Error("--remote-cert-file and --remote-key-file go together");
    const needsUser = ["eureka", "nacos", "etcd", "zookeeper"].includes(kind);
    const given = await secret();
    if (given !== null && needsUser && user === "")
      throw new Error(`a password for ${kind} needs --remote-user`);
    if (user !== "" && !needsUser) throw new Error(`${kind} takes a token, and no --remote-user`);
    if (user !== "" && given === null)
      throw new Error("--remote-user needs a password, in --remote-secret-file or ROLLCALL_REMOTE_SECRET");
    if (given !== null && !needsUser && cleanToken(given) === null)
      throw new Error(`in ${file ?? "ROLLCALL_REMOTE_SECRET"}, ${tokenRule}`);
    const tls = { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
    createSecureContext(tls);
    return { user, secret, tls };
  } catch (error) {
    throw new CommandFailure(
      exitCodes.usage,
      `The credentials for the other registry cannot be used: ${reasonOf(error)}`,
    );
  }
}
