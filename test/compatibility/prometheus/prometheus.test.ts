import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startServers } from "../clients.ts";

interface Target {
  readonly scrapePool: string;
  readonly health: string;
  readonly labels: Readonly<Record<string, string>>;
}

test("Prometheus with http_sd_configs and eureka_sd_configs", async (context) => {
  needs(context, "prometheus");
  const { cluster, balancer } = await startServers(null);
  const [port] = await freePorts(1);
  const file = join(cluster.folder, "prometheus.yml");
  writeFileSync(
    file,
    `
global: { scrape_interval: 1s }
scrape_configs:
  - job_name: http_sd
    # Prometheus 2.34 has no default for this type.
    http_sd_configs: [{ url: "http://${balancer}/http_sd", authorization: { type: Bearer, credentials: consumer }, refresh_interval: 1s }]
    authorization: { credentials: consumer }
    relabel_configs: [{ source_labels: [__meta_rollcall_id], target_label: id }]
  - job_name: eureka_sd
    eureka_sd_configs: [{ server: "http://${balancer}/eureka", authorization: { credentials: consumer }, refresh_interval: 1s }]
    authorization: { credentials: consumer }
    relabel_configs: [{ source_labels: [__meta_eureka_app_instance_id], target_label: id }]
`,
  );
  const storage = join(cluster.folder, "prometheus");
  new ShellProcess(
    `prometheus --config.file=${file} --storage.tsdb.path=${storage} --web.listen-address=127.0.0.1:${port}`,
  );

  /** The ids that each job scrapes with success. */
  const scraped = async (): Promise<readonly string[]> => {
    const response = await fetch(`http://127.0.0.1:${port}/api/v1/targets?state=active`);
    const { data } = (await response.json()) as { data: { activeTargets: readonly Target[] } };
    const up = data.activeTargets.filter(({ health }) => health === "up");
    return up.map(({ scrapePool, labels }) => `${scrapePool} ${labels["id"]}`).toSorted();
  };
  const scrapes = async (...expected: readonly string[]): Promise<void> => {
    const isSo = async (): Promise<boolean> => (await scraped()).join() === expected.join();
    await waitFor(isSo, { what: `Prometheus scrapes ${expected.join(", ")}` });
  };

  // Members have metrics, so they are registered as what Prometheus scrapes.
  const register = async (id: string, ttlMs: number): Promise<void> => {
    const { hostname: host, port } = new URL(cluster.member(id).clientUrl);
    const body = { host, port: Number(port), ttlMs };
    const path = `/v1/services/rollcall/instances/${id}`;
    expect((await cluster.request(cluster.member("n2"), "PUT", path, body)).status).toBe(201);
  };
  await register("n2", 600_000);
  await scrapes("eureka_sd n2", "http_sd n2");
  await register("n3", 10_000);
  await scrapes("eureka_sd n2", "eureka_sd n3", "http_sd n2", "http_sd n3");
  await cluster.member("n1").kill();
  // Nobody renews the lease of n3.
  await scrapes("eureka_sd n2", "http_sd n2");
});
