/** Configurations over HTTP. Clients wait for changes with a request that is answered late. */

import { text, type Answer } from "../../ports/answer.ts";
import { RollcallError } from "../../lib/errors.ts";
import { holdForKeys } from "../keys/hold-for-keys.ts";
import {
  findConfiguration,
  hasChanged,
  keyNameOf,
  publish,
  remove,
  type ConfigurationName,
} from "./configurations.ts";
import { listenedMax, readName, readPublication } from "./configuration-requests.ts";
import type { HttpCall } from "./http-call.ts";

function nameIn({ parameters }: HttpCall): ConfigurationName {
  const [dataId, group, tenant] = ["dataId", "group", "tenant"].map((name) => parameters.text(name));
  return readName({ dataId, group, tenant });
}

export function read(call: HttpCall): Answer {
  const found = findConfiguration(call.member.registry, nameIn(call));
  if (found === null) return text(404, "config data not exist");
  const headers = { "Content-MD5": found.md5, "Config-Type": found.type };
  return { ...text(200, found.content), headers };
}

export async function write(call: HttpCall): Promise<Answer> {
  const { parameters, exchange } = call;
  const names = ["content", "type", "encryptedDataKey", "tag"];
  const given = Object.fromEntries(names.map((name) => [name, parameters.text(name)]));
  const { betaips: betaIps = "", casmd5: casMd5 = "" } = exchange.request.headers;
  const stored = readPublication({ ...given, betaIps });
  return text(200, String(await publish(call, nameIn(call), stored, String(casMd5))));
}

export async function erase(call: HttpCall): Promise<Answer> {
  await remove(call, nameIn(call));
  return text(200, "true");
}

/** Clients end the request themselves after the time that they give, so the answer comes a little earlier. */
const earlierMs = 500;
const waitMsMax = 60_000;

/** Answers with those that have changed, at once or when it happens, or with nothing. */
export async function waitForChange(call: HttpCall): Promise<Answer> {
  const { exchange, member, parameters } = call;
  const { headers } = exchange.request;
  const awaited = readAwaited(parameters.text("Listening-Configs"));
  const changed = () => awaited.filter(({ name, md5 }) => hasChanged(member.registry, name, md5));
  const waitMs = Math.min(Number(headers["long-pulling-timeout"]) || 0, waitMsMax) - earlierMs;
  const isPatient = headers["long-pulling-timeout-no-hangup"] !== "true" && waitMs > 0;
  if (isPatient && changed().length === 0) {
    const ranges = awaited.map(({ name }) => ({ name: keyNameOf(name) }));
    await holdForKeys(call, ranges, { after: member.registry.revision, waitMs });
  }
  return text(
    200,
    changed()
      .map(({ shown }) => encodeURIComponent(shown))
      .join(""),
  );
}

const [betweenFields, afterEach] = ["\u0002", "\u0001"];

/** `shown`: as the answer names it, which is as the client does. */
function readAwaited(listening: string) {
  const entries = listening.split(afterEach).filter((entry) => entry !== "");
  if (entries.length > listenedMax)
    throw new RollcallError("too_large", `A request can name ${listenedMax} configurations.`);
  return entries.map((entry) => {
    const [dataId, group, md5 = "", tenant = ""] = entry.split(betweenFields);
    const name = readName({ dataId, group, tenant });
    const fields = [dataId, group, ...(tenant === "" ? [] : [tenant])];
    return { name, md5, shown: fields.join(betweenFields) + afterEach };
  });
}
