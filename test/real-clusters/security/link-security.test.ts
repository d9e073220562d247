/** Both registries have TLS and tokens, each from an authority of its own. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";

const gateways = ["consul", "nacos", "etcd", "zookeeper"];

async function startSecured(service: string) {
  const { file, of } = certificatesFor("n1");
  const token = readFileSync(file("client.token"), "utf8").trim();
  const [member] = (await TestCluster.prepare({ size: 1 })).members;
  const hosts = new Map<string, string>();
  for (const name of gateways) hosts.set(name, `127.0.0.1:${await freePortRun([0, 1000])}`);
  member!.start({
    ...Object.fromEntries([...hosts].map(([name, host]) => [`${name}-listen`, host])),
    "tls-cert-file": file("n1.crt"),
    "tls-key-file": file("n1.key"),
    "auth-tokens-file": file("tokens.json"),
  });
  const server = member!.clientUrl.replace("http", "https");
  const registry = new Registry({ servers: server, token, tls: { ca: of("n1").ca }, timeoutMs: 60_000 });
  const path = `/v1/services/${service}/instances/a`;
  await expect
    .poll(() => registry.call({ method: "PUT", path, body: { host: "10.0.0.1", port: 1, ttlMs: 600_000 } }))
    .toBeDefined();
  await registry.close();
  return {
    file,
    token,
    server,
    urlOf: (kind: string) => `${kind}+tls://${hosts.get(kind) ?? new URL(server).host}`,
  };
}

test("a link reads every kind of registry over TLS with its secret, and never without", async () => {
  const [home, old] = await Promise.all([startSecured("here.rpc"), startSecured("there.rpc")]);
  const trusted = ["--remote-ca-file", old.file("ca.crt")];
  const dryRun = async (kind: string, options: readonly string[], secret = old.token): Promise<string> => {
    const keys = gateways.includes(kind)
      ? ["--gateway", home.urlOf(kind), "--keys", kind === "zookeeper" ? "/config" : "config"]
      : [];
    const user = ["consul", "rollcall"].includes(kind) ? [] : ["--remote-user", "link"];
    const { status, stdout, stderr } = await rollcall(
      ["link", "run", "old", old.urlOf(kind), "--dry-run", ...user, ...keys, ...options],
      {
        ROLLCALL_SERVER: home.server,
        ROLLCALL_TOKEN: home.token,
        ROLLCALL_CA_FILE: home.file("ca.crt"),
        ROLLCALL_REMOTE_SECRET: secret,
      },
    );
    for (const token of [home.token, secret]) expect(stdout + stderr).not.toContain(token);
    return `${status} ${stdout}${stderr}`;
  };

  const refusals = Promise.all([
    dryRun("consul", []),
    dryRun("zookeeper", trusted, "a-wrong-secret"),
    dryRun("rollcall", trusted, "a-wrong-secret"),
  ]);
  for (const kind of ["consul", "eureka", "nacos", "rollcall"])
    expect(await dryRun(kind, trusted), kind).toMatch(/^0 .*instances in\tcreate\tthere\.rpc\//s);
  // Rollcall shows instances as the keys of go-zero.
  expect(await dryRun("etcd", [...trusted, "--prefix", "there.rpc/"])).toMatch(
    /^0 .*providers in\tcreate\tthere\.rpc\/a/s,
  );
  expect(
    await dryRun(
      "zookeeper",
      [...trusted, "--remote-secret-file", old.file("client.token")],
      "unused-secret",
    ),
  ).toMatch(/^0 /);
  expect(await refusals).toEqual([
    expect.stringMatching(/^1 .*unknown CA/),
    expect.stringMatching(/^1 .*zookeeper cannot be read/),
    expect.stringMatching(/^1 .*old cannot be read/),
  ]);
});
