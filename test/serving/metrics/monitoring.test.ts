import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ProxyMetrics } from "../../../src/proxy/metrics.ts";
import { Metrics } from "../../../src/serving/metrics/metrics.ts";
import { renderServices } from "../../../src/serving/metrics/service-metrics.ts";
import { renderUsage } from "../../../src/serving/metrics/usage-metrics.ts";

test.each([
  "scripts/monitoring/alerts.yml",
  "scripts/monitoring/grafana.json",
  "src/manual/monitoring.md",
  "src/manual/proxy.md",
])("every metric in %s exists", async (file) => {
  const text = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
  const used = [...text.matchAll(/\b((?:rollcall|process)_[a-z_]+?)(?:_bucket|_count)?\b(?=[{[`])/g)];
  const ofMember = await new Metrics({ member: "n1", version: "0.0.0-test" }).render();
  const exposed =
    ofMember +
    (await new ProxyMetrics().registry.metrics()) +
    (await renderServices("n1", [])) +
    (await renderUsage("n1", { namespace: [], token: [] }, [], []));
  const missing = used.map(([, name = ""]) => name).filter((name) => !exposed.includes(`# TYPE ${name} `));
  expect(missing).toEqual([]);
  expect(used.length).toBeGreaterThan(4);
});
