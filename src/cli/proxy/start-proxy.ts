/** Starts the proxy of `proxy` and of `run --call`, and prints what happens to its lists. */

import { rollcall } from "../../base/lib/own-command.ts";
import { onStopSignals } from "../../cluster/runtime/stop-signals.ts";
import { X509Certificate } from "node:crypto";
import { readPem } from "../../base/config/text-file.ts";
import { timeInWords } from "../../base/lib/in-words.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import { namedNamespace } from "../../client/cluster/paths.ts";
import { Registry, type Service } from "../../client/registry.ts";
import type { ProxyMetrics } from "../../proxy/metrics.ts";
import { ServiceProxy } from "../../proxy/proxy.ts";
import { variableOf, type Route } from "../../proxy/routes.ts";
import type { Context } from "../context.ts";
import { CommandFailure, exitCodes, usageFailure } from "../exit-codes.ts";
import { serveMetrics } from "../metrics-port.ts";
import { note, print } from "../output/output.ts";
import { failureInWords } from "../requests/refusals.ts";
import type { ProxyFlags } from "./options.ts";

interface StartedProxy {
  readonly proxy: ServiceProxy;
  /** Closes the ports, and saves the lists. */
  readonly stop: () => Promise<void>;
}

/** Kubernetes kills a pod 30 s after SIGTERM. */
const stopMsMax = 25_000;
const firstListMs = 5_000;

/** Runs until a signal. */
export async function runProxy(
  context: Context,
  routes: readonly Route[],
  flags: ProxyFlags,
  host: string,
): Promise<void> {
  const { proxy, stop } = await startProxy(context, routes, flags, host);
  await new Promise<void>((resolve) => {
    let isStopping = false;
    onStopSignals(() => {
      if (isStopping) return resolve();
      isStopping = true;
      setTimeout(resolve, stopMsMax).unref();
      void proxy.drain().then(resolve);
    });
    for (const { route, url } of proxy.routes) print(`${route.service} ${url}`);
  });
  await stop();
}

/** The ports work as long as `work` takes. It gets the environment variables with their URLs. */
export async function withProxy<Result>(
  context: Context,
  routes: readonly Route[],
  flags: ProxyFlags,
  work: (variables: Readonly<Record<string, string>>) => Promise<Result>,
): Promise<Result> {
  const names = routes.map(variableOf);
  const twice = names.find((name, i) => names.indexOf(name) < i);
  if (twice !== undefined)
    throw usageFailure(
      `Two services of --call would both be ${twice}_URL. Use \`${rollcall} proxy\` for one.`,
    );
  const { proxy, stop } = await startProxy(context, routes, flags, "127.0.0.1");
  const variables = proxy.routes.flatMap(({ route, url }) => [
    [`${variableOf(route)}_URL`, url],
    [`${variableOf(route)}_ADDRESS`, url.replace("http://", "")],
  ]);
  return work(Object.fromEntries(variables)).finally(stop);
}

/** `host`: where the ports listen. */
async function startProxy(
  context: Context,
  routes: readonly Route[],
  flags: ProxyFlags,
  host: string,
): Promise<StartedProxy> {
  const { servers, token } = context.connection;
  const ca = flags.instanceCaFile === undefined ? undefined : [readCa(flags.instanceCaFile)];
  const registry = new Registry(
    {
      servers,
      token: token ?? undefined,
      clientName: "rollcall proxy",
      deregisterOnExit: false,
      savedListsFolder: flags.savedLists,
    },
    { variables: {} },
  );
  const options = {
    host,
    ca,
    namespace: namedNamespace(context.namespace),
    preferZone: flags.zone,
    timeoutMs: flags.callTimeout,
    hedgeAfterMs: flags.hedgeAfter,
    metrics: await metricsFor(flags),
  };
  const proxy = await ServiceProxy.open(registry, routes, options).catch(async ({ message }: Error) => {
    await registry.close();
    throw new CommandFailure(exitCodes.failed, message);
  });
  for (const list of new Set(proxy.routes.map((one) => one.list))) report(list);
  const stop = (): Promise<void> => {
    proxy.close();
    return registry.close();
  };
  return { proxy, stop };
}

function readCa(file: string): string {
  const what = `The CA file ${file}`;
  const pem = readPem(what, file);
  try {
    // TLS would take any text, and then trust nobody.
    new X509Certificate(pem).toString();
    return pem;
  } catch {
    throw usageFailure(`${what} has no certificate.`);
  }
}

async function metricsFor({ metricsListen }: ProxyFlags): Promise<ProxyMetrics | undefined> {
  if (metricsListen === undefined) return undefined;
  const metrics = new (await import("../../proxy/metrics.ts")).ProxyMetrics();
  await serveMetrics(metricsListen, metrics.registry.contentType, () => metrics.registry.metrics());
  return metrics;
}

function report(list: Service): void {
  const { name } = list;
  list.on("ejected", ({ instance, forMs }) =>
    note(`${writeInstance(instance)} fails, and gets no calls for ${timeInWords(forMs)}.`),
  );
  list.on("stale", () => note(`No member confirms the list of ${name}. Calls go on with the last one.`));
  list.on("fresh", () => note(`The list of ${name} is current again.`));
  // The client has printed a refusal itself.
  list.ready({ min: 0, timeoutMs: firstListMs }).then(
    () => list.state.source === "disk" && note(`No member responds, so calls to ${name} use its saved list.`),
    (error: Error & { readonly code?: string }) => error.code === "timeout" && note(failureInWords(error)),
  );
}
