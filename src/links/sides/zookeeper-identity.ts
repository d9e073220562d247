/** Finds out which Rollcall cluster, if any, serves a ZooKeeper port. Four-letter commands need no session and no token. */

import { connect, type Socket } from "node:net";
import { addAbortSignal } from "node:stream";
import { connect as connectTls } from "node:tls";
import { connectionFailure } from "../../base/lib/connection-failure.ts";
import { hostAndPort, type HostAndPort } from "../../base/lib/host-and-port.ts";
import { clock } from "../../client/lib/clock.ts";
import type { Remote } from "../remote.ts";

const silenceMs = 4_000;
const responseCharsMax = 4_096;

export function connectTo({ address, tls }: Remote, host: HostAndPort): Socket {
  return address.isTls ? connectTls({ ...host, ...tls }) : connect(host);
}

/** Rejects with a LinkError if the host is wrong for its end, and with another error if that is not known. */
export async function checkZooKeeper(remote: Remote, host: HostAndPort, signal: AbortSignal): Promise<void> {
  const { end } = remote;
  if (end === undefined) return;
  const ask = (command: string): Promise<string> => runCommand(remote, host, command, signal);
  // ZooKeeper allows only this command by default. A proxy in front of it may allow none.
  const state = await (end.isGateway ? ask("srvr") : ask("srvr").catch(() => ""));
  if (state.includes("not currently serving")) throw new Error(`${hostAndPort(host)} has no leader`);
  const cluster = /^Zookeeper version: .*-rollcall$/m.test(state)
    ? /^rollcall\.cluster=(.+)$/m.exec(await ask("envi"))?.[1]
    : null;
  if (cluster === undefined) throw new Error(`${hostAndPort(host)} runs a release of Rollcall before 1.4.0`);
  await end.check(hostAndPort(host), cluster, signal);
}

async function runCommand(remote: Remote, host: HostAndPort, command: string, signal: AbortSignal) {
  const socket = addAbortSignal(AbortSignal.any([signal]), connectTo(remote, host));
  const cancel = clock.after(silenceMs, () => socket.destroy(new Error(`silent for ${silenceMs / 1_000} s`)));
  let [text, failure] = ["", "closed by the other side"];
  try {
    socket.write(command);
    for await (const chunk of socket) if ((text += String(chunk)).length > responseCharsMax) break;
  } catch (error) {
    failure = connectionFailure(error);
  } finally {
    cancel();
  }
  if (text === "") throw new Error(`${hostAndPort(host)}: ${failure}`);
  return text;
}
