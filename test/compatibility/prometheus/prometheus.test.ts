import { readFileSync, writeFileSync } from "node:fs";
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

test("the alerts name the cause when Prometheus gets no metrics from a cluster that is well", async (context) => {
  needs(context, "prometheus");
  const { cluster, addresses } = await startServers(null, { size: 1 });
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const rules = readFileSync(new URL("../../../scripts/monitoring/alerts.yml", import.meta.url), "utf8");
  writeFileSync(join(cluster.folder, "alerts.yml"), rules);
  const file = join(cluster.folder, "prometheus.yml");
  const configure = (job: string, token: string, targets: readonly string[]): void => {
    const scrape = { job_name: job, authorization: { credentials: token }, static_configs: [{ targets }] };
    const global = { scrape_interval: "1s", evaluation_interval: "1s" };
    writeFileSync(file, JSON.stringify({ global, rule_files: ["alerts.yml"], scrape_configs: [scrape] }));
  };
  configure("rollcall", "consumer", []);
  const storage = join(cluster.folder, "prometheus");
  new ShellProcess(
    `prometheus --config.file=${file} --storage.tsdb.path=${storage} --web.listen-address=127.0.0.1:${port} --web.enable-lifecycle`,
  );
  const reconfigure = async (job: string, token: string): Promise<void> => {
    configure(job, token, addresses);
    expect((await fetch(`${url}/-/reload`, { method: "POST" })).status).toBe(200);
  };
  /** Pending alerts count too. A busy machine makes a member slow. */
  const raises = async (...expected: readonly string[]): Promise<void> => {
    const isSo = async (): Promise<true> => {
      const { data } = (await (await fetch(`${url}/api/v1/alerts`)).json()) as {
        data: { alerts: readonly Pick<Target, "labels">[] };
      };
      const names = data.alerts.map(({ labels }) => labels["alertname"]!);
      expect(names.filter((name) => !name.endsWith("Slow")).toSorted()).toEqual(expected);
      return true;
    };
    await waitFor(isSo, { what: `the alerts are [${expected.join()}]` });
  };

  await raises("RollcallNoTargets");
  await reconfigure("rollcall-members", "consumer");
  await raises("RollcallNoTargets", "RollcallWrongJobName");
  await reconfigure("rollcall", "wrong");
  await raises("RollcallScrapeFails");
  await reconfigure("rollcall", "consumer");
  await raises();
});
