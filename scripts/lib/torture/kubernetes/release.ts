/** The Helm release under test, installed as src/manual/kubernetes.md says. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Json } from "../../../../src/api/types.ts";
import { makeCertificates } from "../../../../src/cli/access/certificates.ts";
import { previousRelease, releases } from "../../../../test/release/releases.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { execute, type Namespace } from "./namespace.ts";

const root = join(import.meta.dirname, "../../../..");
const chart = "scripts/deploy/chart";

export const patience = { withinMs: 600_000, everyMs: 1_000 };

export interface Plan {
  readonly image: string;
  /** Of the previous release, if the month begins on it. */
  readonly oldImage: string | undefined;
  readonly members: number;
  /** How many upgrades, and how many rounds of evictions. */
  readonly count: number;
  /** More values for the chart, as NAME=VALUE. */
  readonly values: readonly string[];
}

const dnsReads = "dnsReads=services";

export class Release {
  readonly namespace: Namespace;
  /** For the certificates and the token. */
  readonly folder: string;
  readonly plan: Plan;
  members: number;

  constructor(namespace: Namespace, folder: string, plan: Plan) {
    this.namespace = namespace;
    this.folder = folder;
    this.plan = plan;
    this.members = plan.members;
  }

  get pods(): readonly string[] {
    return Array.from({ length: this.members }, (_, i) => `rollcall-${i}`);
  }

  async install(): Promise<void> {
    const { image, oldImage, values } = this.plan;
    await this.#createSecret();
    const own = [
      `image=${oldImage ?? image}`,
      `members=${this.members}`,
      "gateways={consul,nacos,etcd,zookeeper,dns}",
      // The schema of the chart of 1.4.0 refuses this value.
      ...(oldImage === undefined ? [dnsReads] : []),
      "backups.storage=1Gi",
    ];
    const source = oldImage === undefined ? join(root, chart) : await this.#previousChart();
    await this.namespace.helm("install", "rollcall", source, ...asFlags([...own, ...values]));
    await this.untilRolledOut();
  }

  /** Does not wait for the pods. */
  upgrade(...values: readonly string[]): Promise<void> {
    return this.namespace.helm(
      "upgrade",
      "rollcall",
      join(root, chart),
      "--reuse-values",
      ...asFlags([dnsReads, ...values]),
    );
  }

  async untilRolledOut(): Promise<void> {
    await this.namespace.kubectl(
      "rollout",
      "status",
      "statefulset/rollcall",
      `--timeout=${patience.withinMs}ms`,
    );
  }

  /** Until every pod is ready, and is a voter that the leader reaches. */
  async untilHealthy(): Promise<void> {
    const isHealthy = async (): Promise<boolean> => {
      await this.namespace.kubectl("wait", "pod", ...this.pods, "--for=condition=Ready");
      const { members } = await this.status();
      const voters = members.filter(
        ({ voter, reachable, role }) => voter && reachable && role !== "recovering",
      );
      return members.length === this.members && voters.length === this.members;
    };
    await waitFor(isHealthy, { what: `${this.members} ready voters`, ...patience });
  }

  plugin(...words: readonly string[]): Promise<string> {
    return this.namespace.plugin(readFileSync(join(this.folder, "client.token"), "utf8").trim(), ...words);
  }

  async status(): Promise<Json<"cluster">> {
    return JSON.parse(await this.plugin("run", "status", "--output=json")) as Json<"cluster">;
  }

  async #createSecret(): Promise<void> {
    const { name } = this.namespace;
    makeCertificates(this.folder, [
      { id: "rollcall", hosts: [`rollcall.${name}.svc`, `*.rollcall-members.${name}.svc`] },
    ]);
    const files = ["tls.crt", "tls.key", "ca.crt", "tokens.json"].map(
      (key) => `--from-file=${key}=${join(this.folder, key.replace("tls", "rollcall"))}`,
    );
    await this.namespace.kubectl("create", "secret", "generic", "rollcall", ...files);
  }

  async #previousChart(): Promise<string> {
    const file = join(this.folder, "chart.tgz");
    await execute(
      "git",
      ["archive", "--prefix=rollcall/", `--output=${file}`, `${releases[previousRelease]}:${chart}`],
      { cwd: root },
    );
    return file;
  }
}

function asFlags(values: readonly string[]): readonly string[] {
  return values.map((value) => `--set=${value}`);
}
