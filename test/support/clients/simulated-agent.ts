/** The real uplink of an agent, on a machine whose services and results the caller sets. */

import { Failover } from "../../../src/agent/forward/failover.ts";
import type { MemberRequest } from "../../../src/agent/forward/contract.ts";
import type {
  LocalCheck,
  LocalService,
  LocalSnapshot,
  ServiceBody,
} from "../../../src/agent/local/contract.ts";
import { Uplink } from "../../../src/agent/uplink/uplink.ts";
import type { Logger } from "../../../src/base/observability/logger.ts";

export interface Simulated extends Partial<LocalSnapshot> {
  readonly name: string;
  readonly address: string;
  readonly dataDir?: string | null;
  /** In place of the real failover. */
  readonly wire?: Pick<Failover, "send" | "close">;
}

export class SimulatedAgent {
  readonly uplink: Uplink;
  /** The routes of its requests, other than heartbeats. */
  readonly sent: string[] = [];
  readonly warnings: string[] = [];
  isCutOff = false;
  /** This many of its next heartbeats get no response. */
  heartbeatsToLose = 0;
  readonly #members: Pick<Failover, "send" | "close">;
  protected readonly openRequests = new Set<Promise<unknown>>();
  #snapshot: LocalSnapshot;
  #listener = (): void => {};

  /** `urls`: the members' Consul ports. */
  constructor(urls: readonly string[], { name, address, dataDir = null, wire, ...local }: Simulated) {
    const warn = (...parts: unknown[]): void => void this.warnings.push(JSON.stringify(parts));
    const log = { info: () => {}, warn } as unknown as Logger;
    this.#snapshot = { services: [], checks: [], maintenance: null, token: "", ...local };
    this.#members = wire ?? new Failover(urls, log);
    const send = (request: MemberRequest) => {
      if (this.isCutOff) return Promise.reject(new Error("cut off"));
      const route = request.path.split("/")[3]!;
      if (route !== "alive") this.sent.push(route);
      else if (this.heartbeatsToLose-- > 0) return new Promise<never>(() => {});
      const response = this.#members.send(request);
      this.openRequests.add(response);
      return response.finally(() => this.openRequests.delete(response));
    };
    this.uplink = new Uplink({
      members: { send },
      failsOver: urls.length > 1,
      local: { snapshot: () => this.#snapshot, onChange: (listener) => void (this.#listener = listener) },
      node: { name, address, meta: { rack: "7" } },
      dataDir,
      version: "1.2.3",
      log,
    });
  }

  change(changes: Partial<LocalSnapshot>): void {
    this.#snapshot = { ...this.#snapshot, ...changes };
    this.#listener();
  }

  async stop(): Promise<void> {
    await this.uplink.stop();
    this.#members.close();
  }

  kill(): Promise<void> {
    this.isCutOff = true;
    return this.stop();
  }
}

export function aService(Name: string, token = "", given: Partial<ServiceBody> = {}): LocalService {
  const labels = { Tags: [], Meta: {}, TaggedAddresses: {}, EnableTagOverride: false };
  const place = { Namespace: "", Address: "", Port: 80, Weights: { Passing: 1, Warning: 1 } };
  return { body: { ID: Name, Name, ...labels, ...place, ...given }, token, maintenance: null };
}

/** With an empty `serviceId`, a check of the node. */
export function aResult(serviceId: string, status: LocalCheck["status"] = "passing", token = ""): LocalCheck {
  const id = serviceId === "" ? "disk" : `service:${serviceId}`;
  return { id, name: id, notes: "", serviceId, type: "http", token, status, output: `it is ${status}` };
}
