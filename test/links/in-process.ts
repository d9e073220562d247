/** A link in the test's own process, between members without a cluster. */

import { onTestFinished } from "vitest";
import { machineClock } from "../../src/client/lib/clock.ts";
import { Registry } from "../../src/client/registry.ts";
import * as timers from "../../src/client/lib/timers.ts";
import { linkOf } from "../../src/api/diagnosis/links.ts";
import { linksNamespace } from "../../src/base/lib/link-marks.ts";
import { LinkProcess } from "../../src/links/link.ts";
import { checkSettings, defaultSettings, type LinkSettings } from "../../src/links/settings.ts";
import type { LinkContext } from "../../src/links/context.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import { startStopwatch } from "../support/time/running-time.ts";

type Given = Partial<LinkSettings> & Pick<LinkSettings, "url">;

export function linkContext(
  server: string,
  name: string,
  more: Partial<Omit<LinkContext, "name" | "registry">> = {},
): LinkContext {
  const { token = null } = more;
  // In a stall the link would give up its leadership. It could not lead again, because here no lease runs out by itself.
  const now = startStopwatch();
  const clock = machineClock(true, { ...timers, now, uptime: now });
  const registry = new Registry(
    { servers: server, token: token ?? undefined, deregisterOnExit: false },
    { clock },
  );
  onTestFinished(() => registry.close());
  const credentials = { tls: {}, user: "", secret: async () => null };
  return { name, registry, token, credentials, logger: silentLogger, ...more };
}

/** It ends with the test. `ended` rejects if it fails. */
export function startLink(context: LinkContext, given: Given) {
  const settings = { ...defaultSettings, ...given };
  checkSettings(context.name, settings);
  const process = new LinkProcess(context, settings);
  const stopped = new AbortController();
  const ended = process.run(stopped.signal);
  const stop = async (): Promise<void> => {
    stopped.abort();
    await ended.catch(() => {});
  };
  onTestFinished(stop);
  return { process, ended, stop };
}

/** `ID ADDRESS STATUS` for each instance. */
export async function listed(
  { registry }: LinkContext,
  service: string,
  namespace = "default",
): Promise<readonly string[]> {
  const { instances } = await registry.discover(service, { namespace, status: "any" });
  return instances.map(({ id, host, port, status }) => `${id} ${host}:${port} ${status}`).sort();
}

export async function statusOf({ registry, name }: LinkContext) {
  const { instances } = await registry.discover(name, { namespace: linksNamespace, status: "any" });
  return linkOf(name, instances);
}
