/** HTTP clients wait for changes of their configurations with a long poll. */

import { unescape } from "node:querystring";
import { shortCopy } from "../../../serving/clients/configuration-listeners.ts";
import { waitFor } from "../../../serving/follow/wait.ts";
import { configurationKeyName } from "../../../state/keyspace/configuration-keys.ts";
import { RollcallError } from "../../../base/lib/errors.ts";
import { text, type HttpResponse } from "../../../serving/listeners/http/response.ts";
import type { Caller } from "../../../serving/contract.ts";
import { selectKeys } from "../../common/keys/key-selection.ts";
import { tooManyNames } from "../../../serving/follow/watched-names.ts";
import { listenedMax, type GivenName } from "../configurations/fields.ts";
import { hasChanged } from "../configurations/configurations.ts";
import type { NacosCall } from "./call.ts";
import { acceptedOf, type Accepted } from "../listeners/listen-batch.ts";
import { PollingListeners } from "../listeners/polling-listeners.ts";

/** Clients end the request themselves after the time that they give, so the response comes a little earlier. */
const earlierMs = 500;
const waitMsMax = 60_000;

/** How long a client stays listed after its poll. After a change it reads first, and it pauses 2 s if that fails. */
const listedMs = { afterChange: 5_000, otherwise: 1_000 };

/** Responds with the configurations that have changed: at once, when one changes, or with none after the timeout. */
export async function waitForChange(call: NacosCall): Promise<HttpResponse> {
  const { exchange, caller, parameters } = call;
  const { headers } = exchange.request;
  const awaited = readAwaited(caller, parameters.text("Listening-Configs"));
  const changed = () => awaited.filter(({ name, md5 }) => hasChanged(caller.view, name, md5));
  const waitMs = Math.min(Number(headers["long-pulling-timeout"]) || 0, waitMsMax) - earlierMs;
  const isPatient = headers["long-pulling-timeout-no-hangup"] !== "true" && waitMs > 0;
  const program = {
    application: shortCopy(String(headers["client-appname"] ?? "")),
    client: shortCopy(headers["user-agent"] ?? ""),
  };
  let found = changed();
  const polls = caller.core.shared(PollingListeners);
  const poll = polls.begin(caller, program, awaited);
  try {
    if (isPatient && found.length === 0) {
      if (poll === null) throw new RollcallError("overloaded", tooManyNames);
      const keys = awaited.map(({ name }) => selectKeys({ name: configurationKeyName(name) }));
      const leftMs = exchange.startedAtMs + waitMs - performance.now();
      // After a 503, clients poll another member.
      if ((await waitFor(caller, { awaited: keys, waitMs: leftMs })) === "sentAway")
        throw new RollcallError("unavailable", "This member stops, or knows no leader. Ask another member.");
      found = changed();
    }
    return text(200, found.map(({ given }) => lineOf(given)).join(""));
  } finally {
    if (poll !== null) polls.finish(poll, found.length > 0 ? listedMs.afterChange : listedMs.otherwise);
  }
}

const [betweenFields, afterEach] = ["\u0002", "\u0001"];

function lineOf({ dataId, group, tenant }: GivenName): string {
  const fields = [dataId, group, ...(tenant === "" ? [] : [tenant])];
  return encodeURIComponent(fields.join(betweenFields) + afterEach);
}

function readAwaited(caller: Caller, listening: string): readonly Accepted[] {
  // Nacos decodes this parameter twice, and some clients encode it twice.
  const decoded = listening.includes(afterEach) ? listening : unescape(listening);
  const entries = decoded.split(afterEach).filter((entry) => entry !== "");
  if (entries.length > listenedMax)
    throw new RollcallError("too_large", `A request can name ${listenedMax} configurations.`);
  const batch = entries.map((entry) => {
    const [dataId, group, md5 = "", tenant] = entry.split(betweenFields);
    return { dataId, group, md5, tenant };
  });
  return acceptedOf(caller, batch);
}
