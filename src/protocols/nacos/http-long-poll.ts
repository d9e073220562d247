/** HTTP clients wait for changes of their configurations with a long poll. */

import { unescape } from "node:querystring";
import { holderOf } from "../../serving/shares.ts";
import { waitFor } from "../../serving/wait.ts";
import { configurationKeyName } from "../../state/keyspace/configuration-keys.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { text, type HttpResponse } from "../../serving/listeners/http/response.ts";
import type { Caller } from "../../serving/contract.ts";
import { selectKeys } from "../common/keys/key-selection.ts";
import { WatchedNames } from "../../serving/watched-names.ts";
import { listenedMax, readName } from "./configuration-fields.ts";
import { hasChanged } from "./configurations.ts";
import type { NacosCall } from "./http-call.ts";

/** Clients end the request themselves after the time that they give, so the response comes a little earlier. */
const earlierMs = 500;
const waitMsMax = 60_000;

/** Responds with the configurations that have changed: at once, when one changes, or with none after the timeout. */
export async function waitForChange(call: NacosCall): Promise<HttpResponse> {
  const { exchange, caller, parameters } = call;
  const { headers } = exchange.request;
  const awaited = readAwaited(caller, parameters.text("Listening-Configs"));
  const changed = () => awaited.filter(({ name, md5 }) => hasChanged(caller.view, name, md5));
  const waitMs = Math.min(Number(headers["long-pulling-timeout"]) || 0, waitMsMax) - earlierMs;
  const isPatient = headers["long-pulling-timeout-no-hangup"] !== "true" && waitMs > 0;
  if (isPatient && changed().length === 0) {
    const ranges = awaited.map(({ name }) => ({ name: configurationKeyName(name) }));
    const [watched, names] = [caller.core.shared(WatchedNames), ranges.map(({ name }) => name)];
    const holder = holderOf(caller);
    watched.mustTake(holder, names);
    const leftMs = exchange.startedAtMs + waitMs - performance.now();
    const held = waitFor(caller, { awaited: ranges.map(selectKeys), waitMs: leftMs });
    const end = await held.finally(() => watched.giveBack(holder, names));
    // After a 503, clients poll another member.
    if (end === "sentAway")
      throw new RollcallError("unavailable", "This member stops, or knows no leader. Ask another member.");
  }
  return text(
    200,
    changed()
      .map(({ shown }) => encodeURIComponent(shown))
      .join(""),
  );
}

const [betweenFields, afterEach] = ["\u0002", "\u0001"];

/** `shown`: the name in the response, which must be the client's own spelling. */
function readAwaited(caller: Caller, listening: string) {
  // Nacos decodes this parameter twice, and some clients encode it twice.
  const decoded = listening.includes(afterEach) ? listening : unescape(listening);
  const entries = decoded.split(afterEach).filter((entry) => entry !== "");
  if (entries.length > listenedMax)
    throw new RollcallError("too_large", `A request can name ${listenedMax} configurations.`);
  return entries.map((entry) => {
    const [dataId, group, md5 = "", tenant = ""] = entry.split(betweenFields);
    const name = readName(caller, { dataId, group, tenant });
    const fields = [dataId, group, ...(tenant === "" ? [] : [tenant])];
    return { name, md5, shown: fields.join(betweenFields) + afterEach };
  });
}
