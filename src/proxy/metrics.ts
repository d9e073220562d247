/** The metrics of the proxy, for Prometheus. They count each attempt, because a retry would hide a bad version. */

import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from "@prometheus-io/client";
import { urlOf } from "../client/calls/target.ts";
import type { Service } from "../client/discovery/service.ts";

export interface ServiceMetrics {
  /** The proxy has responded with an error of its own. */
  failed(code: string): void;
  /** A call to this instance has failed after the headers of its response. */
  failedLate(url: string): void;
}

/** For each service. Beyond it, the series of the version that was called first are removed. */
const versionsMax = 100;

export class ProxyMetrics {
  readonly registry = new Registry();
  readonly #watched = new Map<Service, ServiceMetrics>();
  readonly #lists: { readonly namespace: string; readonly list: Service }[] = [];
  readonly #calls = this.#counter("calls", "Requests to instances, with retries.", "version");
  readonly #errors = this.#counter(
    "errors",
    "Requests that got no whole response, or an error of the server.",
    "version",
  );
  readonly #failures = this.#counter(
    "failures",
    "Calls that the proxy has answered with an error of its own.",
    "code",
  );
  readonly #latency = new Histogram({
    name: "rollcall_proxy_response_seconds",
    help: "The time until the headers of a response.",
    labelNames: ["namespace", "service", "version"],
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30],
    registers: [this.registry],
  });
  readonly #listAge: Gauge<string> = new Gauge({
    name: "rollcall_proxy_list_age_seconds",
    help: "The time since a member has confirmed the list of the service.",
    labelNames: ["namespace", "service"],
    registers: [this.registry],
    collect: () => {
      for (const { namespace, list } of this.#lists)
        this.#listAge.set({ namespace, service: list.name }, list.state.ageMs / 1_000);
    },
  });

  constructor() {
    collectDefaultMetrics({ register: this.registry });
  }

  /** Two ports may share a list. */
  watch(namespace: string, list: Service): ServiceMetrics {
    return this.#watched.getOrInsertComputed(list, () => this.#begin(namespace, list));
  }

  #begin(namespace: string, list: Service): ServiceMetrics {
    const service = list.name;
    const versions = new Map<string, Record<string, string>>();
    const labelsOf = (version: string): Record<string, string> =>
      versions.getOrInsertComputed(version, () => {
        if (versions.size >= versionsMax) {
          const [oldest, labels] = versions.entries().next().value!;
          for (const metric of [this.#calls, this.#errors, this.#latency]) metric.remove(labels);
          versions.delete(oldest);
        }
        // A rate needs the series before its first error.
        this.#errors.inc({ namespace, service, version }, 0);
        return { namespace, service, version };
      });
    this.#lists.push({ namespace, list });
    list.on("attempt", ({ instance, status, outcome, tookMs }) => {
      const labels = labelsOf(instance.version ?? "");
      this.#calls.inc(labels);
      if (outcome === "unanswered" || outcome === "failed" || (status ?? 0) >= 500) this.#errors.inc(labels);
      // Also without a response, or a version that hangs would look quick.
      this.#latency.observe(labels, tookMs / 1_000);
    });
    return {
      failed: (code) => this.#failures.inc({ namespace, service, code }),
      failedLate: (url) =>
        this.#errors.inc(labelsOf(list.listed.find((one) => urlOf(one) === url)?.version ?? "")),
    };
  }

  #counter(name: string, help: string, label: string): Counter<string> {
    const labelNames = ["namespace", "service", label];
    return new Counter({
      name: `rollcall_proxy_${name}_total`,
      help,
      labelNames,
      registers: [this.registry],
    });
  }
}
