/** The Helm chart, with the real Helm. */

import { execFile, execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test, type TestContext } from "vitest";
import { parseAllDocuments } from "yaml";
import { readConfig } from "../../src/base/config/read-config.ts";
import { nobody } from "../cli/fake-api.ts";
import { serve } from "../protocols/native/harness.ts";
import { needs } from "../support/needs.ts";
import { startKubernetes, type Json } from "./links/kube-apiserver.ts";

const deploy = fileURLToPath(new URL("../../scripts/deploy", import.meta.url));

test("kubernetes.yaml is what the chart makes by default", (context) => {
  needs(context, "helm");
  const made = execFileSync("helm", ["template", "rollcall", `${deploy}/chart`], { encoding: "utf8" });
  const documents = (text: string): unknown => parseAllDocuments(text).map((document) => document.toJS());
  expect(documents(made)).toEqual(documents(readFileSync(`${deploy}/kubernetes.yaml`, "utf8")));
});

test("each gateway listens in the pods, and both services forward its ports", (context) => {
  needs(context, "helm");
  const template = (...values: readonly string[]): string =>
    execFileSync(
      "helm",
      ["template", "rollcall", `${deploy}/chart`, ...values.flatMap((one) => ["--set", one])],
      { encoding: "utf8", stdio: "pipe" },
    );
  const made = template(
    "gateways={consul,dns,etcd,nacos,xds,zookeeper}",
    "dnsReads=services",
    "ports.etcd=12379",
  );
  const documents = parseAllDocuments(made).map((document) => document.toJS());
  const numbers = [8500, 8600, 8600, 12_379, 8848, 9848, 7443, 2181];
  const services = documents.filter(
    ({ kind, metadata }) => kind === "Service" && metadata.name !== "rollcall-dns",
  );
  expect(services).toHaveLength(2);
  for (const { spec } of services) {
    expect(spec.ports.slice(-numbers.length)).toMatchObject(numbers.map((port) => ({ port })));
    expect(spec.ports).toContainEqual({ name: "dns-udp", port: 8600, protocol: "UDP" });
  }
  const [container] = documents.find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers;
  const variables: readonly { name: string; value: string }[] = container.env;
  const env = Object.fromEntries(
    variables.filter(({ name }) => name.endsWith("_LISTEN")).map(({ name, value }) => [name, value]),
  );
  const flags = { id: "n1", data: "/data", members: "n1=http://127.0.0.1:7501", insecure: "yes" };
  expect(readConfig({ flags, env, file: null })).toMatchObject({
    etcdListen: { host: "0.0.0.0", port: 12_379 },
    zookeeperListen: { port: 2181 },
  });
  expect(() => template("gateways={eureka}")).toThrow(/gateways.*must be one of/);
});

test("the manual's values for fewer than five nodes make three members, which may share a node only in the trial", (context) => {
  needs(context, "helm");
  const page = readFileSync(`${deploy}/../../src/manual/kubernetes.md`, "utf8");
  const specs = [...page.matchAll(/^\| [^|]* nodes[^|]*\| `(--set [^`]*)`/gm)].map(([, flags]) => {
    const words = ["template", "rollcall", `${deploy}/chart`, ...flags!.split(" ")];
    const documents = parseAllDocuments(execFileSync("helm", words, { encoding: "utf8" }));
    return documents.map((document) => document.toJS()).find(({ kind }) => kind === "StatefulSet").spec;
  });
  expect(
    specs.map(({ replicas, template: { spec } }) => ({
      replicas,
      isOnePerNode:
        spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution !== undefined,
      requests: spec.containers[0].resources.requests,
    })),
  ).toEqual([
    { replicas: 3, isOnePerNode: true, requests: { cpu: "1", memory: "2Gi" } },
    { replicas: 3, isOnePerNode: false, requests: { cpu: "100m", memory: "512Mi" } },
  ]);
});

/** The values go in as a file, because Helm reads its numbers differently from those of --set. */
function made(values: object, kind = "StatefulSet"): Json {
  const text = execFileSync("helm", ["template", "rollcall", `${deploy}/chart`, "--values", "-"], {
    input: JSON.stringify(values),
    encoding: "utf8",
    stdio: "pipe",
  });
  return parseAllDocuments(text)
    .map((document) => document.toJS())
    .find((one) => one.kind === kind);
}

test("numbers and booleans in `environment` arrive as options take them", (context) => {
  needs(context, "helm");
  const environment = {
    ROLLCALL_DISK_SOFT_BYTES: 2 ** 49,
    ROLLCALL_BACKUP_INTERVAL_MS: 3_600_000,
    ROLLCALL_INSECURE: false,
  };
  expect(made({ environment }).spec.template.spec.containers[0].env.slice(-3)).toEqual([
    { name: "ROLLCALL_BACKUP_INTERVAL_MS", value: "3600000" },
    { name: "ROLLCALL_DISK_SOFT_BYTES", value: "562949953421312" },
    { name: "ROLLCALL_INSECURE", value: "no" },
  ]);
});

test("the usual values reach the pods of members and of links", (context) => {
  needs(context, "helm");
  const placement = {
    imagePullSecrets: [{ name: "registry" }],
    nodeSelector: { disk: "ssd" },
    tolerations: [{ key: "infra", operator: "Exists" }],
  };
  const [volume, mount] = [
    { name: "extra", emptyDir: {} },
    { name: "extra", mountPath: "/extra" },
  ];
  const values = {
    ...placement,
    image: "example.com:5000/rollcall",
    podAnnotations: { team: "infra" },
    serviceAnnotations: { scope: "internal" },
    extraVolumes: [volume],
    extraVolumeMounts: [mount],
    links: [{ name: "old", tokenSecret: "link", url: "consul://example.com:8500" }],
  };
  for (const kind of ["StatefulSet", "Deployment"]) {
    const { metadata, spec } = made(values, kind).spec.template;
    expect(metadata.annotations.team).toBe("infra");
    expect(spec).toMatchObject(placement);
    expect(spec.volumes).toContainEqual(volume);
    expect(spec.containers[0].volumeMounts).toContainEqual(mount);
    expect(spec.containers[0].image).toMatch(/^example\.com:5000\/rollcall:\d+\.\d+\.\d+/);
  }
  expect(made(values, "Service").metadata.annotations).toEqual({ scope: "internal" });
});

const links = [{ name: "old", tokenSecret: "link", url: "consul://example.com:8500" }];
const labelSelector = { matchLabels: { app: "rollcall" } };

test("members prefer different zones, and one field makes that a rule", (context) => {
  needs(context, "helm");
  const spread = (values: object): unknown => made(values).spec.template.spec.topologySpreadConstraints;
  const overZones = { maxSkew: 1, topologyKey: "topology.kubernetes.io/zone", labelSelector };
  const rule = { whenUnsatisfiable: "DoNotSchedule" };
  expect(spread({})).toEqual([{ ...overZones, whenUnsatisfiable: "ScheduleAnyway" }]);
  expect(spread({ topologySpreadConstraints: [rule] })).toEqual([{ ...overZones, ...rule }]);
});

test("with an affinity, members still keep to different machines", (context) => {
  needs(context, "helm");
  const required = "requiredDuringSchedulingIgnoredDuringExecution";
  const rule = { topologyKey: "rack", labelSelector };
  const nodeAffinity = { [required]: { nodeSelectorTerms: [] } };
  const affinity = { nodeAffinity, podAntiAffinity: { [required]: [rule] } };
  expect(made({ affinity }).spec.template.spec.affinity).toEqual({
    nodeAffinity,
    podAntiAffinity: { [required]: [rule, { topologyKey: "kubernetes.io/hostname", labelSelector }] },
  });
});

test("priority, labels and security contexts reach every pod, and OpenShift chooses the user", (context) => {
  needs(context, "helm");
  const values = {
    links,
    openShift: true,
    priorityClassName: "high",
    podLabels: { team: "infra" },
    podSecurityContext: { supplementalGroups: [1_000_680_000] },
    securityContext: { readOnlyRootFilesystem: false },
  };
  for (const kind of ["StatefulSet", "Deployment"]) {
    const { selector, template } = made(values, kind).spec;
    const { priorityClassName, securityContext, containers, initContainers = [] } = template.spec;
    expect(template.metadata.labels).toMatchObject({ ...selector.matchLabels, team: "infra" });
    expect(priorityClassName).toBe("high");
    expect(securityContext).toEqual({
      runAsNonRoot: true,
      seccompProfile: { type: "RuntimeDefault" },
      ...values.podSecurityContext,
    });
    for (const container of [...initContainers, ...containers])
      expect(container.securityContext).toMatchObject({
        readOnlyRootFilesystem: false,
        allowPrivilegeEscalation: false,
      });
  }
  expect(() => made({ podLabels: { app: "other" } })).toThrow("Use another label");
});

test("a load balancer does not publish DNS, which has no tokens", (context) => {
  needs(context, "helm");
  const outside = { type: "LoadBalancer", loadBalancerSourceRanges: ["10.0.0.0/8"] };
  const service = { ...outside, labels: { team: "infra" } };
  expect(made({ service, gateways: ["consul", "dns"], dnsReads: "services" }, "Service")).toMatchObject({
    metadata: { labels: service.labels },
    spec: { ...outside, ports: [{ port: 7401 }, { port: 8500 }] },
  });
});

test("the ServiceMonitor scrapes each member once, as the job that the alerts select", (context) => {
  needs(context, "helm");
  const rules = readFileSync(`${deploy}/../monitoring/alerts.yml`, "utf8");
  const [job, ...others] = new Set(rules.matchAll(/\bjob="(.*?)"/g).map(([, name]) => name));
  expect(others).toEqual([]);
  const values = {
    gateways: ["dns"],
    dnsReads: "services",
    service: { labels: { "app.kubernetes.io/name": "registry" } },
    serviceMonitor: { tokenSecret: "scraper", labels: { release: "stack" } },
  };
  const words = ["template", "blue", `${deploy}/chart`, "--namespace", "infra", "--values", "-"];
  const text = execFileSync("helm", words, { input: JSON.stringify(values), encoding: "utf8" });
  const documents = parseAllDocuments(text).map((document) => document.toJS());
  const { metadata, spec } = documents.find(({ kind }) => kind === "ServiceMonitor");
  const isSelected = (one: Json): boolean =>
    Object.entries(spec.selector.matchLabels).every(([name, value]) => one.metadata.labels[name] === value);
  const services = documents.filter((one) => one.kind === "Service" && isSelected(one));
  expect(services).toMatchObject([{ spec: { publishNotReadyAddresses: true } }]);
  expect(services[0].spec.ports).toContainEqual({ name: spec.endpoints[0].port, port: 7401 });
  expect(metadata.labels.release).toBe("stack");
  expect(spec.endpoints).toMatchObject([
    {
      scheme: "https",
      tlsConfig: { ca: { secret: { name: "blue", key: "ca.crt" } }, serverName: "blue.infra.svc" },
      authorization: { credentials: { name: "scraper", key: "token" } },
      relabelings: [{ targetLabel: "job", replacement: job }],
    },
  ]);
  expect(() => made({ serviceMonitor: { labels: { release: "stack" } } })).toThrow("needs a token");
});

test("the values that 1.0.0 did not have may be absent, as with --reuse-values", (context) => {
  needs(context, "helm");
  const names =
    "podLabels priorityClassName podSecurityContext securityContext openShift affinity topologySpreadConstraints service serviceMonitor";
  const absent = Object.fromEntries(names.split(" ").map((name) => [name, null]));
  for (const kind of ["StatefulSet", "Deployment", "Service"])
    expect(made({ links, ...absent }, kind)).toEqual(made({ links }, kind));
});

test("with a fixed `readyFor`, growth restarts no pod", (context) => {
  needs(context, "helm");
  const pod = (members: number): unknown => made({ members, readyFor: "writes" }).spec.template;
  expect(pod(5)).toEqual(pod(3));
});

test("backups go to a shared claim or to a volume of each member", (context) => {
  needs(context, "helm");
  const shared = made({ backups: { existingClaim: "nfs" } }).spec;
  const own = made({ backups: { storage: "5Gi" } }).spec;
  expect(shared.template.spec.volumes).toContainEqual({
    name: "backups",
    persistentVolumeClaim: { claimName: "nfs" },
  });
  expect(own.volumeClaimTemplates[1]).toMatchObject({
    metadata: { name: "backups" },
    spec: { resources: { requests: { storage: "5Gi" } } },
  });
  for (const { template } of [shared, own]) {
    expect(template.spec.containers[0].env).toContainEqual({
      name: "ROLLCALL_BACKUP_DIR",
      value: "/backups",
    });
    expect(template.spec.containers[0].volumeMounts).toContainEqual({
      name: "backups",
      mountPath: "/backups",
    });
  }
  expect(() => made({ backups: { existingClaim: "nfs", storage: "5Gi" } })).toThrow("not both");
  expect(() => made({ backups: { storageClass: "nfs" } })).toThrow("without storage");
});

test("an unknown value is refused by its name", (context) => {
  needs(context, "helm");
  expect(() => made({ replicas: 3 })).toThrow("replicas");
  expect(() => made({ backups: { size: "1Gi" } })).toThrow("size");
  expect(() => made({ ports: { consol: 8500 } })).toThrow("consol");
});

test("a size that Kubernetes cannot read, and two users of one port, are refused", (context) => {
  needs(context, "helm");
  expect(() => made({ storage: "10GB" })).toThrow("storage");
  expect(() => made({ backups: { storage: "10GB" } })).toThrow("storage");
  expect(() => made({ gateways: ["consul"], ports: { consul: 7401 } })).toThrow("both need port 7401");
  expect(() => made({ gateways: ["nacos", "xds"], ports: { xds: 9848 } })).toThrow(
    "nacos and xds both need port 9848",
  );
  expect(made({ storage: "1.5Ti", gateways: ["nacos"], ports: { xds: 9848 } }).kind).toBe("StatefulSet");
});

test("of three members, one that is cut off is not ready, so that a drain evicts no second one", (context) => {
  needs(context, "helm");
  const headers = (values: object): unknown =>
    made(values).spec.template.spec.containers[0].readinessProbe.httpGet.httpHeaders;
  const forReads = [{ name: "Rollcall-Ready-For", value: "reads" }];
  expect(headers({ members: 3 })).toBeUndefined();
  expect(headers({ members: 3, readyFor: "reads" })).toEqual(forReads);
  expect(headers({ members: 5 })).toEqual(forReads);
});

async function startHelm(context: TestContext) {
  const { ask, caFile, folder, port } = await startKubernetes(context);
  const env = {
    PATH: process.env["PATH"],
    HOME: folder,
    HELM_KUBEAPISERVER: `https://127.0.0.1:${port}`,
    HELM_KUBECAFILE: caFile,
    HELM_KUBETOKEN: "admin-token",
  };
  const upgrade = (...values: readonly string[]): unknown =>
    execFileSync(
      "helm",
      // Without server-side apply, Helm patches as Helm 3 does.
      [
        "upgrade",
        "--install",
        "--server-side=false",
        "rollcall",
        `${deploy}/chart`,
        ...values.flatMap((one) => ["--set", one]),
      ],
      { env, stdio: "pipe" },
    );
  const hooks = (): string => execFileSync("helm", ["get", "hooks", "rollcall"], { env, encoding: "utf8" });
  return { ask, upgrade, hooks };
}

test("a rollback is refused only if its rollout would take the quorum", async (context) => {
  const { ask, upgrade, hooks } = await startHelm(context);
  await ask("POST", "/api/v1/namespaces/default/secrets", { metadata: { name: "rollcall" } });
  upgrade("members=3");
  const job = parseAllDocuments(hooks())[0]!.toJS();
  expect(job.metadata.annotations["helm.sh/hook"]).toBe("pre-rollback");
  await ask("POST", "/apis/batch/v1/namespaces/default/jobs", job);
  const [shell, ...args] = job.spec.template.spec.containers[0].command as [string, ...string[]];
  expect(args.slice(3)).toEqual(
    [0, 1, 2].map((i) => `https://rollcall-${i}.rollcall-members.default.svc:7401`),
  );

  const [up, down] = [(await serve()).url, await nobody()];
  const env = { ...process.env, PATH: `${deploy}/..:${process.env["PATH"]}` };
  const check = (...urls: readonly string[]) =>
    promisify(execFile)(shell, [...args.slice(0, 3), ...urls], { env });
  await expect(check(down, up, up)).rejects.toMatchObject({ stdout: expect.stringContaining("--no-hooks") });
  await expect(check(up, down, up)).rejects.toMatchObject({ code: 1 });
  for (const urls of [
    [up, up, up],
    [up, up, down],
    [down, down, up],
    [down, up, up, up, up],
  ])
    await check(...urls);
});

test("an upgrade adds DNS with both protocols, and stops members only once their removal is confirmed", async (context) => {
  const { ask, upgrade } = await startHelm(context);
  const replicas = async (): Promise<number> =>
    (await ask("GET", "/apis/apps/v1/namespaces/default/statefulsets/rollcall")).spec.replicas;

  upgrade("members=5");
  upgrade("gateways={dns}", "dnsReads=services", "backups.existingClaim=nfs");
  const { spec } = await ask("GET", "/api/v1/namespaces/default/services/rollcall-dns");
  expect(spec.ports).toMatchObject(
    ["TCP", "UDP"].map((protocol) => ({ protocol, port: 53, targetPort: 8600 })),
  );

  const advice = "`rollcall members remove` for rollcall-3 and rollcall-4";
  expect(() => upgrade("members=3")).toThrow(advice);
  expect(() => upgrade("members=3", "removedMembers={rollcall-4}")).toThrow(advice);
  expect(await replicas()).toBe(5);
  const removed = "removedMembers={rollcall-3,rollcall-4}";
  upgrade("members=3", removed);
  expect(await replicas()).toBe(3);
  expect(() => upgrade("members=5", removed)).toThrow("Delete its claim data-rollcall-3");
});

test("an upgrade is refused only if its rollout would take the quorum, and a repair can override that once", async (context) => {
  const { ask, upgrade } = await startHelm(context);
  const pods = "/api/v1/namespaces/default/pods";
  await ask("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
  /** No controller runs, so the test says which pods are ready. */
  const setReady = async (...ready: readonly number[]): Promise<void> => {
    await ask("DELETE", pods);
    for (const i of ready) {
      const spec = { containers: [{ name: "rollcall", image: "rollcall" }] };
      const pod = await ask("POST", pods, { metadata: { name: `rollcall-${i}` }, spec });
      const status = { conditions: [{ type: "Ready", status: "True" }] };
      await ask("PUT", `${pods}/rollcall-${i}/status`, { ...pod, status });
    }
  };
  let round = 0;
  const restart = (...values: readonly string[]): unknown =>
    upgrade("members=3", `podAnnotations.round=r${(round += 1)}`, ...values);

  upgrade("members=3");
  await setReady(1, 2);
  expect(() => restart()).toThrow(/rollcall-0 is not ready.*acceptOutageInRevision=2/);
  expect(() => upgrade("members=3", "image=rollcall:other")).toThrow("quorum");
  restart("acceptOutageInRevision=2");
  expect(() => restart("acceptOutageInRevision=2")).toThrow("acceptOutageInRevision=3");
  restart("partition=3");
  const samePods = `podAnnotations.round=r${round}`;
  expect(() => upgrade("members=3", samePods)).toThrow("quorum");
  upgrade("members=3", samePods, "partition=3", "serviceAnnotations.team=infra");

  for (const ready of [[0, 1, 2], [0, 1], [2]]) {
    await setReady(...ready);
    restart();
  }
  restart("members=5");
  await setReady(1, 2, 3, 4);
  restart("members=5");
  await setReady(0, 3, 4);
  expect(() => restart("members=5")).toThrow("rollcall-1 and rollcall-2 are not ready");
});
