/**
 * The usual gauges `nodejs_eventloop_lag_*_seconds`, from the member's own probes of its event loop. The Prometheus
 * client would run a second timer for them, which never slows down.
 */

import { createHistogram, type Histogram } from "node:perf_hooks";
import { Gauge, type Registry } from "@prometheus-io/client";

const statistics: Readonly<Record<string, (lags: Histogram) => number>> = {
  min: (lags) => lags.min,
  max: (lags) => lags.max,
  mean: (lags) => lags.mean,
  stddev: (lags) => lags.stddev,
  p50: (lags) => lags.percentile(50),
  p90: (lags) => lags.percentile(90),
  p99: (lags) => lags.percentile(99),
};

export class LoopLagMetrics {
  /** Microseconds. */
  readonly #lags = createHistogram({ figures: 2 });
  readonly #gauges;

  /** Replaces the gauges that `collectDefaultMetrics` has put into `registry`. */
  constructor(registry: Registry) {
    this.#gauges = Object.entries(statistics).map(([statistic, of]) => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      const help = `Event-loop lag since the last scrape: ${statistic}.`;
      registry.removeSingleMetric(name);
      return { gauge: new Gauge({ name, help, registers: [registry] }), of };
    });
  }

  record(lagMs: number): void {
    // The histogram takes no zero.
    this.#lags.record(Math.max(1, Math.round(lagMs * 1_000)));
  }

  /** Sets the gauges from the lags since the last call. */
  publish(): void {
    if (this.#lags.count === 0) return;
    for (const { gauge, of } of this.#gauges) gauge.set(of(this.#lags) / 1e6);
    this.#lags.reset();
  }
}
