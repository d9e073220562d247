/** A real kube-apiserver on loopback. No controller runs. */

import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import { HttpTransport, type MemberRequest } from "../../../src/client/cluster/transport.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { startEtcd, temporaryFolder } from "./servers.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
export type Json = any;

export async function startKubernetes(context: TestContext) {
  needs(context, "kube-apiserver", "helm");
  const [etcd, [port], folder] = [await startEtcd(context), await freePorts(1), temporaryFolder()];
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(join(folder, "accounts.key"), privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(join(folder, "tokens.csv"), "admin-token,admin,1,system:masters\n");
  const options = [
    `--etcd-servers http://${etcd.at} --cert-dir ${folder} --token-auth-file ${folder}/tokens.csv --authorization-mode RBAC`,
    `--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port ${port} --endpoint-reconciler-type none`,
    `--service-account-key-file ${folder}/accounts.key --service-account-signing-key-file ${folder}/accounts.key`,
    `--service-account-issuer https://127.0.0.1:${port} --service-cluster-ip-range 10.96.0.0/24 --shutdown-watch-termination-grace-period 1s`,
  ];
  const server = new ShellProcess(`kube-apiserver ${options.join(" ")}`);
  onTestFinished(() => server.signal("SIGKILL"));
  const caFile = join(folder, "apiserver.crt");
  const ask = async (method: MemberRequest["method"], path: string, body?: object): Promise<Json> => {
    const transport = new HttpTransport({
      token: "admin-token",
      tls: { ca: readFileSync(caFile) },
      clientName: "test",
      keepsProcessAlive: true,
    });
    const exchange = {
      server: `https://127.0.0.1:${port}`,
      method,
      path,
      headers: {},
      body: JSON.stringify(body),
      timeoutMs: 30_000,
    };
    const reply = await transport.request(exchange).finally(() => transport.close());
    if (reply.status >= 300) throw new Error(`${method} ${path}: ${reply.body}`);
    return JSON.parse(reply.body);
  };
  await waitFor(() => ask("GET", "/api/v1/namespaces/default"), {
    what: "kube-apiserver is ready",
    everyMs: 250,
    withinMs: 120_000,
  });
  return { ask, caFile, folder, port, url: `kubernetes://127.0.0.1:${port}/default` };
}
