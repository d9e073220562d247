/**
 * Runs one check once, for a member or an agent. The output is made of our own words and a status code: with the text of
 * a page, anyone who may register checks could read pages that only the members can reach.
 */

import { once } from "node:events";
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { isCertificateRefused } from "../../base/lib/connection-failure.ts";
import { withoutBrackets, type HostAndPort } from "../../base/lib/host-and-port.ts";
import type { CheckStatus, ProbeCheck } from "../../state/registry/checks.ts";
import { refusals } from "../../state/registry/silence.ts";
import { nodeScheduler } from "../../cluster/runtime/node-runtime.ts";
import { Connector, notAllowedCode, type Endpoint } from "./connector.ts";
import { endOfBody, httpStatus, invalidResponseCode } from "./http-probe.ts";
import type { CheckNetworks } from "../../base/net/check-networks.ts";

export interface Observation {
  /**
   * `critical`: the target, or its machine, said no. `silent`: nothing came back, which may be the fault of this
   * member's network. `skipped`: this member could not try.
   */
  readonly outcome: CheckStatus | "silent" | "skipped";
  readonly output: string;
  /** A refused or reset connection. It may come from a firewall or a sidecar, so the other voters must confirm it. */
  readonly isRefused?: true;
}

export class Prober {
  readonly #connector: Connector;
  readonly #userAgent: string;

  constructor(member: string, networks: Pick<CheckNetworks, "allows">) {
    this.#connector = new Connector(networks);
    this.#userAgent = `Rollcall Health Check (${member})`;
  }

  /**
   * `instance`: the address for a check that has none of its own. `after` times the check's timeout, at which the probe
   * ends at the latest. Never rejects.
   */
  async probe(
    check: ProbeCheck,
    instance: HostAndPort,
    after = nodeScheduler.after.bind(nodeScheduler),
  ): Promise<Observation> {
    const timeout = Promise.withResolvers<Observation>();
    const sockets: Socket[] = [];
    let isOver = false;
    const open = (endpoint: Endpoint, protocol?: "h2"): Socket => {
      if (isOver) throw new Error("the probe has ended");
      const socket = this.#connector.connect(endpoint, protocol);
      // An error after the response changes nothing.
      sockets.push(socket.on("error", () => {}));
      return socket;
    };
    const cancel = after(check.timeoutMs, () =>
      timeout.resolve({ outcome: "silent", output: `no response within ${check.timeoutMs} ms` }),
    );
    const address = { host: withoutBrackets(check.host ?? instance.host), port: check.port ?? instance.port };
    const asked = this.#ask(open, { ...check, ...address }).catch(failureOf);
    const observation = await Promise.race([asked, timeout.promise]);
    isOver = true;
    if (check.kind === "http") await Promise.race([Promise.all(sockets.map(endOfBody)), timeout.promise]);
    cancel();
    for (const socket of sockets) socket.destroy();
    return observation;
  }

  async #ask(open: Connector["connect"], check: ProbeCheck & Endpoint): Promise<Observation> {
    switch (check.kind) {
      case "tcp":
        if (check.tls === null) await once(open(check), "connect").catch(ignoreReset);
        else await once(open(check), "secureConnect");
        return { outcome: "passing", output: "connection accepted" };
      case "http":
        return observationOf(await httpStatus(open, check, this.#userAgent));
      case "grpc": {
        // Most agents have no gRPC check, and HTTP/2 takes 4 MiB.
        const { servingStatus } = await import("./grpc-health.ts");
        const status = await servingStatus(open(check, "h2"), check, check.service);
        return { outcome: status === "SERVING" ? "passing" : "critical", output: `gRPC ${status}` };
      }
    }
  }
}

/** Some servers reset each connection that they have accepted. A busy member sees that before it sees the connection. */
function ignoreReset(error: NodeJS.ErrnoException): void {
  if (error.code !== "ECONNRESET") throw error;
}

function observationOf(status: number | null): Observation {
  if (status === null) return { outcome: "critical", output: "too many redirects" };
  const output = `HTTP ${status} ${STATUS_CODES[status] ?? ""}`.trim();
  if (status >= 200 && status < 300) return { outcome: "passing", output };
  return { outcome: status === 429 ? "warning" : "critical", output };
}

const failures: Readonly<Record<string, Observation>> = {
  ECONNREFUSED: { outcome: "critical", output: refusals.refused, isRefused: true },
  ECONNRESET: { outcome: "critical", output: refusals.reset, isRefused: true },
  EPIPE: { outcome: "critical", output: refusals.reset, isRefused: true },
  [invalidResponseCode]: {
    outcome: "critical",
    output: "the response is not HTTP, or its headers do not end",
  },
  ETIMEDOUT: { outcome: "silent", output: "connection timed out" },
  EHOSTUNREACH: { outcome: "silent", output: "no route to host" },
  EHOSTDOWN: { outcome: "silent", output: "no route to host" },
  ENETUNREACH: { outcome: "silent", output: "network unreachable" },
  ENETDOWN: { outcome: "silent", output: "network unreachable" },
  EADDRNOTAVAIL: { outcome: "silent", output: "no local address for this destination" },
  EAFNOSUPPORT: { outcome: "silent", output: "no local address for this destination" },
  EPERM: { outcome: "silent", output: "blocked by a local firewall" },
  EACCES: { outcome: "silent", output: "blocked by a local firewall" },
  ENOTFOUND: { outcome: "silent", output: "host name not found" },
  EAI_AGAIN: { outcome: "silent", output: "host name lookup failed" },
  [notAllowedCode]: { outcome: "silent", output: "the address is not allowed by --check-networks" },
  EMFILE: { outcome: "skipped", output: "too many open files" },
  ENFILE: { outcome: "skipped", output: "too many open files" },
  ENOBUFS: { outcome: "skipped", output: "out of buffers" },
};

/** Only the code of an error is used, because its message may quote the target. */
function failureOf(error: unknown): Observation {
  // A name with several addresses has one error for each. A refusal among them shows that the machine is reachable.
  if (error instanceof AggregateError) {
    const all = error.errors.map(failureOf);
    return all.find(({ outcome }) => outcome === "critical") ?? all[0]!;
  }
  const { code = "unknown" } = error as NodeJS.ErrnoException;
  if (isCertificateRefused(error)) return { outcome: "critical", output: `certificate rejected (${code})` };
  return failures[code] ?? { outcome: "critical", output: `request failed (${code})` };
}
