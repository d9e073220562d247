/** The Helm chart, with the real Helm. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { readConfig } from "../../src/base/config/read-config.ts";
import { needs } from "../support/needs.ts";

const deploy = fileURLToPath(new URL("../../scripts/deploy", import.meta.url));

test("kubernetes.yaml is what the chart makes by default", (context) => {
  needs(context, "helm");
  const made = execFileSync("helm", ["template", "rollcall", `${deploy}/chart`], { encoding: "utf8" });
  const [, documents] = readFileSync(`${deploy}/kubernetes.yaml`, "utf8").split("\n\n", 2);
  expect(made.replaceAll(/^# Source: .*\n/gm, "")).toBe(`---\n${documents}`);
});

test("each gateway listens in the pods, and both services forward its ports", (context) => {
  needs(context, "helm");
  const template = (...values: readonly string[]): string =>
    execFileSync(
      "helm",
      ["template", "rollcall", `${deploy}/chart`, ...values.flatMap((one) => ["--set", one])],
      { encoding: "utf8", stdio: "pipe" },
    );
  const made = template("gateways={consul,dns,etcd,nacos,xds,zookeeper}", "ports.etcd=12379");
  const documents = parseAllDocuments(made).map((document) => document.toJS());
  const numbers = [8500, 8600, 8600, 12_379, 8848, 9848, 7443, 2181];
  const services = documents.filter(({ kind }) => kind === "Service");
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
  expect(() => template("gateways={eureka}")).toThrow("eureka is not one of the names under ports");
});
