/** The metrics of a link's process, for Prometheus. All of them are sampled when they are read. */

import { collectDefaultMetrics, Counter, Gauge, Registry } from "@prometheus-io/client";
import type { FlowReport } from "../api/diagnosis/links.ts";

export interface LinkSample {
  readonly isWorking: boolean;
  readonly sides: readonly { readonly name: string; readonly silentMs: number }[];
  /** Empty for a standby. */
  readonly flows: readonly (FlowReport & {
    readonly written: Readonly<Record<"put" | "remove", number>>;
    readonly failingMs: number;
  })[];
  /** Null for a standby, and for a link that is no move. */
  readonly providersLeft: number | null;
}

export class LinkMetrics {
  readonly #registry = new Registry();
  readonly #working = this.#gauge("working", "1 in the process that writes, 0 in a standby.");
  readonly #silent = this.#gauge("side_silent_seconds", "How long a side could not be read.", "side");
  readonly #failing = this.#gauge("writes_failing_seconds", "How long writes have failed.", "flow");
  readonly #left = this.#gauge("providers_left", "Providers that are still registered at the old registry.");
  readonly #counts = {
    copies: this.#gauge("copies", "Copies that the target holds.", "flow"),
    pending: this.#gauge("pending", "Differences that are not written yet.", "flow"),
    held: this.#gauge("held", "Copies whose original is missing from a doubtful list.", "flow"),
    skipped: this.#gauge("skipped", "Originals that cannot be copied.", "flow"),
  };
  readonly #writes = new Counter({
    name: "rollcall_link_writes_total",
    help: "Copies that were written or removed.",
    labelNames: ["flow", "kind"],
    registers: [this.#registry],
  });
  readonly contentType = this.#registry.contentType;

  constructor(link: string) {
    this.#registry.setDefaultLabels({ link });
    collectDefaultMetrics({ register: this.#registry });
  }

  render({ isWorking, sides, flows, providersLeft }: LinkSample): Promise<string> {
    for (const metric of [this.#failing, this.#writes, ...Object.values(this.#counts)]) metric.reset();
    this.#working.set(Number(isWorking));
    if (providersLeft === null) this.#left.remove();
    else this.#left.set(providersLeft);
    for (const { name: side, silentMs } of sides) this.#silent.set({ side }, silentMs / 1_000);
    for (const { name: flow, written, failingMs, ...counts } of flows) {
      this.#failing.set({ flow }, failingMs / 1_000);
      for (const [kind, count] of Object.entries(written)) this.#writes.inc({ flow, kind }, count);
      for (const [name, gauge] of Object.entries(this.#counts))
        gauge.set({ flow }, counts[name as keyof typeof counts] ?? 0);
    }
    return this.#registry.metrics();
  }

  #gauge(name: string, help: string, ...labelNames: string[]): Gauge<string> {
    return new Gauge({ name: `rollcall_link_${name}`, help, labelNames, registers: [this.#registry] });
  }
}
