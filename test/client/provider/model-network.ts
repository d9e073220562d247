/** The network between one process and the cluster, with its faults. */

import {
  TransportError,
  type MemberRequest,
  type MemberResponse,
  type StreamResponse,
  type Transport,
} from "../../../src/client/cluster/transport.ts";
import type { VirtualTime } from "../../support/time/virtual-time.ts";

/** `late request`: it arrives after its sender has given up. */
export const faults = ["outage", "lost request", "lost response", "late request", "ended token"] as const;
export type Fault = (typeof faults)[number];

export const lateMsMax = 12_000;

const endedToken = {
  status: 401,
  headers: {},
  body: JSON.stringify({ code: "unauthenticated", detail: "the token has ended", outcome: "not_applied" }),
};

export class ModelNetwork implements Transport {
  fault: { readonly kind: Fault; readonly untilMs: number } | undefined;
  readonly #time: VirtualTime;
  readonly #random: () => number;
  readonly #deliver: (request: MemberRequest) => Promise<MemberResponse>;

  constructor(
    time: VirtualTime,
    random: () => number,
    deliver: (request: MemberRequest) => Promise<MemberResponse>,
  ) {
    this.#time = time;
    this.#random = random;
    this.#deliver = deliver;
  }

  request(request: MemberRequest): Promise<MemberResponse> {
    const time = this.#time;
    const { signal, timeoutMs } = request;
    const fault = this.fault !== undefined && time.nowMs < this.fault.untilMs ? this.fault.kind : undefined;
    const wayMs = (): number => 1 + 40 * this.#random();
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => end(() => reject(signal?.reason as Error));
      const fail = (kind: "timeout" | "unreachable"): void =>
        end(() => reject(new TransportError(kind, request, fault ?? "slow", kind === "timeout")));
      const cancel = time.after(timeoutMs, () => fail("timeout"));
      const end = (settle: () => void): void => {
        cancel();
        signal?.removeEventListener("abort", abort);
        settle();
      };
      signal?.addEventListener("abort", abort);
      if (fault === "outage") return time.plan(wayMs(), () => fail("unreachable"));
      if (fault === "ended token") return time.plan(wayMs(), () => end(() => resolve(endedToken)));
      if (fault === "lost request") return;
      time.plan(fault === "late request" ? lateMsMax * this.#random() : wayMs(), () => {
        void this.#deliver(request).then((response) => {
          if (fault !== "lost response") time.plan(wayMs(), () => end(() => resolve(response)));
        });
      });
    });
  }

  /** As behind a proxy that holds back a presence. Nothing may depend on one. */
  stream(): Promise<StreamResponse> {
    return new Promise(() => {});
  }

  close(): void {}
}
