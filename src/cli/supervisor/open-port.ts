/** Waits until the program of `run` accepts connections at the address that will be listed. */

import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { hostAndPort, type HostAndPort } from "../../base/lib/host-and-port.ts";
import { ownAddress } from "../../client/provider/own-address.ts";
import { note } from "../output/output.ts";

const pollMs = 100;
/** A machine that has just started may get its address late. */
const lookUpEveryMs = 2_000;
/** After this time with a closed port a message says so. */
const patienceMs = 10_000;

/** Resolves with the host. Without a given one, it is the client's default. Rejects when `end` is aborted. */
export async function awaitOpenPort(
  { host: given, port }: { readonly host?: string | undefined; readonly port: number },
  servers: readonly string[],
  end: AbortSignal,
): Promise<string> {
  const startedAt = performance.now();
  const noted = new Set<string>();
  for (;;) {
    const host = given ?? (await ownAddress(servers));
    const address = hostAndPort({ host, port });
    // Asked first: a program that opens all its addresses between the two looks must not pass for a local one.
    const loopback = given === undefined ? await openLoopback(port) : undefined;
    for (const untilMs = performance.now() + lookUpEveryMs; performance.now() < untilMs;) {
      if (await accepts({ host, port })) return host;
      await sleep(pollMs, undefined, { signal: end });
    }
    if (loopback === undefined && performance.now() - startedAt < patienceMs) continue;
    const why =
      loopback === undefined
        ? `${address} does not accept connections yet. The program is registered as soon as it does.`
        : `Not registered: the program accepts connections at ${loopback}, but not at ${address}, where others would call it. Let it listen on all addresses, or add --host ${loopback} if all its consumers are on this machine.`;
    if (!noted.has(why)) note(why);
    noted.add(why);
  }
}

async function openLoopback(port: number): Promise<string | undefined> {
  for (const host of ["127.0.0.1", "::1"]) if (await accepts({ host, port })) return host;
  return undefined;
}

function accepts({ host, port }: HostAndPort): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: 1_000 });
    const end = (isOpen: boolean) => (): void => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.once("connect", end(true)).once("error", end(false)).once("timeout", end(false));
  });
}
