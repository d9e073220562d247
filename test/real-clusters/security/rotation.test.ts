/** The steps of rotation.md, for every credential, under a running fleet. */

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { certificatesFor, type TestCertificates } from "../../support/machine/certificates.ts";
import { steadyLeader, TestCluster } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import { freePorts } from "../../support/machine/free-ports.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { ShellProcess } from "../../support/machine/shell-process.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { flags, ZooKeeperClient } from "../../support/clients/zookeeper-client.ts";

const [oldSecret, newSecret] = ["the old secret of the members", "the new secret of the members"];

/** These depend on what else runs on the machine. */
const ofBusyMachine = ["member_slow", "disk_slow"];

test(
  "every credential is replaced under a running fleet, and no consumer misses a provider",
  { timeout: 300_000 },
  async () => {
    const [oldCa, newCa] = [certificatesFor("n1", "n2", "n3"), certificatesFor("n1", "n2", "n3")];
    const issuer = await TestIssuer.start();
    const cluster = await TestCluster.prepare({ flags: steadyLeader });
    const [n1, n2, n3] = cluster.members as [MemberProcess, MemberProcess, MemberProcess];
    const file = (name: string): string => join(cluster.folder, name);
    const write = (name: string, text: string): void => writeFileSync(file(name), text);
    const [agentPort, dnsPort, zooKeeperPort, ...consulPorts] = await freePorts(6);
    const servers = cluster.members.map(({ clientUrl }) => clientUrl.replace("http:", "https:"));
    const run = async (...args: string[]): Promise<string> => {
      const environment = {
        ROLLCALL_SERVER: servers.join(),
        ROLLCALL_CA_FILE: file("clients-ca.crt"),
        ROLLCALL_TOKEN: cluster.token!,
        ROLLCALL_TIMEOUT: "30s",
      };
      const { status, stdout, stderr } = await rollcall(args, environment);
      if (status !== 0 && args[0] !== "doctor") throw new Error(stderr);
      return stdout.trim();
    };
    /** Waits until doctor reports exactly these problems. */
    const doctorNames = (...expected: RegExp[]): Promise<true> =>
      waitFor(
        async () => {
          const { problems } = JSON.parse(await run("doctor", "-o", "json")) as {
            problems: { code: string; problem: string }[];
          };
          const said = problems
            .filter(({ code }) => !ofBusyMachine.includes(code))
            .map(({ problem }) => problem)
            .sort();
          expect(said, said.join("\n")).toEqual(expected.map((one) => expect.stringMatching(one)));
          return true as const;
        },
        { what: `doctor names ${expected.join(", ") || "nobody"}` },
      );
    /** The length of each log after the last reload. A member may find a change by itself, before the signal. */
    const logged = new Map<MemberProcess, number>();
    const reload = async (
      members: readonly MemberProcess[],
      line = "certificates and tokens reloaded",
    ): Promise<void> => {
      for (const member of members) {
        const before = logged.get(member);
        process.kill(member.pid, "SIGHUP");
        await waitFor(() => member.log.includes(line, before), { what: `${member.id} logs "${line}"` });
        logged.set(member, member.log.length);
      }
    };
    const certify = ({ id }: MemberProcess, by: TestCertificates): void => {
      write(`${id}.crt`, by.of(id).cert);
      write(`${id}.key`, by.of(id).key);
    };

    // The members. The test's own requests and two providers come without TLS.
    const tokens = cluster.useTokens();
    const tokenFile = tokens["auth-tokens-file"]!;
    const inFile = JSON.parse(readFileSync(tokenFile, "utf8")) as object;
    writeFileSync(tokenFile, JSON.stringify({ ...inFile, issuers: [issuer.entry()] }));
    for (const name of ["members-ca.crt", "clients-ca.crt"]) write(name, oldCa.of("n1").ca);
    let eurekaToken = await run("tokens", "add", "billing", "--rights", "read,write", "--file", tokenFile);
    for (const [i, member] of cluster.members.entries()) {
      const { id, settings } = member;
      certify(member, oldCa);
      write(`${id}.secret`, oldSecret);
      const tls = ["tls", "peer-tls"].flatMap((port) => [
        [`${port}-cert-file`, file(`${id}.crt`)],
        [`${port}-key-file`, file(`${id}.key`)],
        [`${port}-ca-file`, file("members-ca.crt")],
      ]);
      member.start({
        ...tokens,
        ...Object.fromEntries(tls),
        "tls-mode": "both",
        members: settings.flags["members"]!.replaceAll("http:", "https:"),
        "peer-secret-file": file(`${id}.secret`),
        "consul-listen": `127.0.0.1:${consulPorts[i]}`,
        ...(member === n1 && {
          "zookeeper-listen": `127.0.0.1:${zooKeeperPort}`,
        }),
      });
    }
    await cluster.ready();
    const add = async (name: string, ...writes: string[]): Promise<string> => {
      const grants = { read: ["services"], write: writes };
      return (await cluster.request<{ token: string }>(n1, "POST", "/v1/tokens", { name, grants })).body
        .token;
    };
    const [machines, web, pay] = await Promise.all([
      add("machines", "rollcall.consul/services:nodes", "services=cron"),
      add("web", "services=web"),
      add("pay", "services", "keys:dubbo"),
      add("client", "services=orders"),
      add("shop", "services=job"),
    ]);

    // An agent with two services.
    mkdirSync(file("consul.d"));
    const configureAgent = (own: string, token: string): void => {
      const settings = {
        node_name: "m1",
        advertise_addr: "127.0.0.1",
        data_dir: file("agent"),
        ca_file: file("clients-ca.crt"),
        ports: { http: agentPort, dns: dnsPort },
      };
      const services = [{ name: "web", port: 80, token }, { name: "cron" }];
      write(
        "consul.d/agent.json",
        JSON.stringify({ ...settings, acl: { tokens: { agent: own } }, services }),
      );
    };
    const askAgent = (method: string, path: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${agentPort}/v1/${path}`, {
        method,
        headers: { "X-Consul-Token": cluster.token! },
      });
    const reloadAgent = async (): Promise<void> => {
      const response = await askAgent("PUT", "agent/reload");
      expect(response.status, await response.text()).toBe(200);
    };
    configureAgent(machines, web);
    // Not n1, so that the restart at the end leaves the other providers' only member alone.
    const agentServers = consulPorts.slice(1).map((port) => `https://127.0.0.1:${port}`);
    const agent = new ShellProcess(
      `./scripts/rollcall agent --config-dir ${file("consul.d")} --server ${agentServers.join()}`,
    );
    await agent.printed("node registered");

    // A ZooKeeper provider, which shows its secret only once.
    let zooKeeper = await (
      await new ZooKeeperClient(zooKeeperPort!).start(30_000)
    ).authenticate(`pay:${pay}`);
    onTestFinished(() => zooKeeper.disconnect());
    for (const path of ["/dubbo", "/dubbo/pay", "/dubbo/pay/providers"]) await zooKeeper.create(path);
    const url = encodeURIComponent("dubbo://127.0.0.1:20880/pay?interface=pay&side=provider");
    await zooKeeper.create(`/dubbo/pay/providers/${url}`, "", flags.ephemeral);

    // A Eureka provider, with a token from the file.
    const askEureka = (method: string, path: string, body?: object): Promise<Response> =>
      fetch(`${n1.clientUrl}/eureka/apps/BILLING${path}`, {
        method,
        headers: {
          authorization: `Basic ${btoa(`billing:${eurekaToken}`)}`,
          "content-type": "application/json",
        },
        ...(body && { body: JSON.stringify(body) }),
      });
    const instance = {
      instanceId: "b1",
      app: "BILLING",
      hostName: "127.0.0.1",
      ipAddr: "127.0.0.1",
      status: "UP",
      port: { $: 80 },
      dataCenterInfo: { name: "MyOwn" },
    };
    expect((await askEureka("POST", "", { instance })).status).toBe(204);

    // Programs with our library. A deployment starts the new process, and then stops the old one.
    const deployed = new Map<string, Registry>();
    let port = 8000;
    const deploy = async (
      service: string,
      shown: { readonly token: string } | { readonly cert: string; readonly key: string },
    ): Promise<void> => {
      const ca = readFileSync(file("clients-ca.crt"), "utf8");
      const registry = new Registry({
        servers,
        ...("token" in shown ? { ...shown, tls: { ca } } : { tls: { ...shown, ca } }),
      });
      port += 1;
      await (await registry.register({ service, host: "127.0.0.1", port })).ready();
      await deployed.get(service)?.close();
      deployed.set(service, registry);
    };
    onTestFinished(async () => {
      await Promise.all([...deployed.values()].map((one) => one.close()));
    });
    const logIn = async (): Promise<{ readonly token: string }> => {
      const { status, body } = await cluster.request<{ secret: string }>(n1, "POST", "/v1/login", {
        jwt: await issuer.jwt(),
      });
      expect(status, JSON.stringify(body)).toBeLessThan(300);
      return { token: body.secret };
    };
    await deploy("orders", expiringCertificate(oldCa));
    await deploy("job", await logIn());

    // Two consumers, at a member and at the agent. The same loop sends the heartbeats of ZooKeeper and Eureka.
    const upServices = async (): Promise<string> => {
      const { body } = await cluster.request<{ services: { name: string; instances: { up: number } }[] }>(
        n1,
        "GET",
        "/v1/services",
      );
      return body.services
        .flatMap(({ name, instances }) => (instances.up > 0 ? name : []))
        .sort()
        .join();
    };
    const all = "billing,cron,job,orders,pay,web";
    await waitFor(async () => (await upServices()) === all, { what: "all providers are up" });
    const misses: string[] = [];
    let [looks, isOver] = [0, false];
    const look = async (): Promise<void> => {
      const [up, atAgent, beat] = await Promise.all([
        upServices(),
        askAgent("GET", "health/service/web?passing"),
        askEureka("PUT", "/b1"),
      ]);
      expect(up).toBe(all);
      expect(await atAgent.json()).toHaveLength(1);
      expect(beat.status).toBe(200);
      // A ping, which fails while the test moves the session to another connection.
      void zooKeeper.children("/dubbo").catch(() => {});
      looks += 1;
    };
    const consuming = waitFor(
      async () => {
        await look().catch((error: unknown) => misses.push(String(error)));
        return isOver;
      },
      { what: "the test ends", withinMs: 300_000, everyMs: 100 },
    );
    const stopConsuming = (): Promise<boolean> => ((isOver = true), consuming);
    onTestFinished(async () => {
      await stopConsuming();
    });

    // A client certificate that expires.
    await doctorNames(
      /^A client certificate of the token client ends in .* is still used at 127\.0\.0\.1\.$/,
    );
    await deploy("orders", oldCa.of("client"));

    // The tokens of the agent and of three services.
    const rotate = (name: string): Promise<string> => run("tokens", "rotate", name, "--overlap", "1h");
    const [newMachines, newWeb, newPay, newBilling] = await Promise.all([
      rotate("machines"),
      rotate("web"),
      rotate("pay"),
      run("tokens", "rotate", "billing", "--file", tokenFile),
    ]);
    await reload(cluster.members);
    const previous = (name: string): RegExp =>
      new RegExp(`^The previous secret of the token ${name} .*still used at 127\\.0\\.0\\.1\\.$`);
    await doctorNames(...["billing", "machines", "pay", "web"].map(previous));
    const metrics = (await cluster.request<string>(n1, "GET", "/metrics")).body;
    expect(metrics).toContain(
      'rollcall_ending_credential_in_use{token="pay",reason="previous_secret",address="127.0.0.1"',
    );
    eurekaToken = newBilling;
    const moved = await new ZooKeeperClient(zooKeeperPort!).start(30_000, zooKeeper);
    zooKeeper = await moved.authenticate(`pay:${newPay}`);
    configureAgent(newMachines, web);
    await reloadAgent();
    await doctorNames(previous("web"));
    configureAgent(newMachines, newWeb);
    await reloadAgent();
    await doctorNames();
    await Promise.all([
      ...["machines", "web", "pay"].map((name) => run("tokens", "change", name, "--end-previous")),
      run("tokens", "remove", "billing-old", "--file", tokenFile),
    ]);
    await reload(cluster.members);

    // The issuer's keys. The job's login goes on, and its next deployment logs in with the new key.
    issuer.rotateKey();
    const login = await logIn();

    // The CA.
    const [oldPem, newPem] = [oldCa.of("n1").ca, newCa.of("n1").ca];
    const trust = async (pem: string): Promise<void> => {
      for (const name of ["members-ca.crt", "clients-ca.crt"]) write(name, pem);
      await Promise.all([reload(cluster.members), reloadAgent()]);
    };
    await trust(newPem + oldPem);
    await Promise.all([deploy("orders", oldCa.of("client")), deploy("job", login)]);
    write("members-ca.crt", `${newPem}# previous\n${oldPem}`);
    for (const member of [n1, n2]) certify(member, newCa);
    await reload(cluster.members);
    await doctorNames(
      /^A client certificate of the token client from the previous CA is still used at 127\.0\.0\.1\.$/,
      /n3\.crt of n3 comes from the previous CA/,
    );
    certify(n3, newCa);
    await Promise.all([reload([n3]), deploy("orders", { ...newCa.of("client") })]);
    await doctorNames();
    await trust(newPem);

    // The members' shared secret.
    const share = (members: readonly MemberProcess[], text: string): Promise<void> => {
      for (const { id } of members) write(`${id}.secret`, text);
      return reload(members, "peer secret reloaded");
    };
    await share(cluster.members, `${oldSecret}\nnext=${newSecret}\n`);
    await share([n1, n2], `${newSecret}\nprevious=${oldSecret}\n`);
    await doctorNames(/^The member n3 has not shown the new peer secret/);
    await share([n3], `${newSecret}\nprevious=${oldSecret}\n`);
    await doctorNames();
    await share(cluster.members, newSecret);

    // Open connections outlast a credential, so only new ones prove that nobody needs the old credentials.
    const [, inUse] = [...agent.output.matchAll(/"url":"(.*?)"/g)].at(-1)!;
    const restarted = inUse === agentServers[0] ? n2 : n3;
    await restarted.kill("SIGTERM");
    restarted.start();
    await cluster.ready();
    await doctorNames();
    await waitFor(async () => (await (await askAgent("GET", "agent/problems")).text()).trim() === "[]", {
      what: "the agent has no problem",
    });
    await stopConsuming();
    expect(misses).toEqual([]);
    expect(looks).toBeGreaterThan(20);
  },
);

/** A certificate of `client` with three days left of a year. Only `openssl ca` can date one back in every version. */
function expiringCertificate({ folder, file, of }: TestCertificates): {
  readonly cert: string;
  readonly key: string;
} {
  const inDays = (days: number): string =>
    `${new Date(Date.now() + days * 86_400_000).toISOString().replaceAll(/\D/g, "").slice(2, 14)}Z`;
  const openssl = (command: string): string =>
    execFileSync("openssl", command.split(" "), { cwd: folder, encoding: "utf8", stdio: "pipe" });
  writeFileSync(file("index"), "");
  writeFileSync(file("serial"), "01\n");
  writeFileSync(
    file("ca.cnf"),
    "[own]\ndatabase = index\nserial = serial\nnew_certs_dir = .\npolicy = names\n[names]\ncommonName = supplied\n",
  );
  openssl("x509 -x509toreq -in client.crt -signkey client.key -out request");
  const dates = `-startdate ${inDays(-362)} -enddate ${inDays(3)}`;
  const cert = openssl(
    `ca -batch -notext -config ca.cnf -name own -md sha256 -cert ca.crt -keyfile ca.key ${dates} -in request`,
  );
  return { cert, key: of("client").key };
}
