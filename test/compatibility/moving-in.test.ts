/** The steps of moving-in.md, with real clients of four registries behind real HAProxy. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ClientList } from "../../src/api/types.ts";
import { Registry } from "../../src/client/registry.ts";
import { grpcPortOffset } from "../../src/protocols/nacos/grpc/server.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { steadyLeader, TestCluster } from "../support/clusters/cluster.ts";
import { rollcall } from "../support/machine/command.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import type { MemberProcess } from "../support/clusters/member-process.ts";
import { needs } from "../support/needs.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";
import { waitFor } from "../support/time/wait-for.ts";
import { build } from "./clients.ts";

/** Each team uses one protocol, and is named after it. Three of them share a service, and so call each other. */
const teams = [
  { name: "consul", folder: "consul/go", service: "echo" },
  { name: "eureka", folder: "eureka/node", service: "echo" },
  { name: "nacos", folder: "nacos/go", service: "echo" },
  { name: "zookeeper", folder: "zookeeper/kazoo", service: "compatibility" },
] as const;

type Team = (typeof teams)[number];
type Ports = Readonly<Record<Team["name"], number>>;

/** HAProxy connects from this address, which gets no anonymous grants. The programs connect from 127.0.0.1. */
const proxyAddress = "127.0.0.5";

/** Eureka shares the port of the HTTP API. */
async function portsWith(eureka: number): Promise<Ports> {
  const first = await freePortRun([0, 1, 2, 2 + grpcPortOffset]);
  return { eureka, consul: first, zookeeper: first + 1, nacos: first + 2 };
}

/** `inter` is that of load-balancers.md. HAProxy also takes it as the time limit for the TLS handshake of a check. */
const checkTimes = "inter 1s downinter 200 rise 1 fall 1";

/** `check`: more options for the health checks. */
function haproxyConfig(front: Ports, members: readonly Ports[], check = ""): string {
  const section = (name: keyof Ports, offset = 0): readonly string[] => [
    `listen ${name}${offset}`,
    `bind 127.0.0.1:${front[name] + offset}`,
    ...members.map((ports, i) => {
      const health = name === "eureka" ? `check ${checkTimes} ${check}` : `track eureka0/s${i}`;
      return `server s${i} 127.0.0.1:${ports[name] + offset} send-proxy-v2 ${health}`;
    }),
  ];
  const sections = [...teams.flatMap(({ name }) => section(name)), ...section("nacos", grpcPortOffset)];
  return `
    global
      maxconn 1000
    defaults
      mode tcp
      source ${proxyAddress}
      option redispatch 1
      option httpchk GET /readyz
      timeout connect 2s
      timeout check 5s
      timeout client 15m
      timeout server 15m
    ${sections.join("\n")}\n`;
}

interface Deployment {
  readonly team: Team;
  /** What its provider answers. */
  readonly name: string;
  readonly provider: ShellProcess;
  readonly consumer: ShellProcess;
}

/** The running programs. It notes every living provider that leaves, or that a consumer fails to call. */
class Fleet {
  readonly faults: string[] = [];
  rounds = 0;
  readonly #running = new Set<Deployment>();
  /** The living providers, by the id of their instance. */
  readonly #living = new Map<string, string>();
  #registry: Registry | null = null;
  #stopWatching = (): void => {};

  /** Watches through this client from now on. */
  async watchWith(registry: Registry): Promise<void> {
    const ended = new AbortController();
    const { promise: isWatching, resolve } = Promise.withResolvers<void>();
    const watch = async (): Promise<void> => {
      for await (const event of registry.watch({ signal: ended.signal })) {
        resolve();
        if (event.type === "delete" && this.#living.has(event.id))
          this.faults.push(`${this.#living.get(event.id)} left: ${event.reason}`);
      }
    };
    watch().catch((error: unknown) => ended.signal.aborted || this.faults.push(String(error)));
    await isWatching;
    this.#stopWatching();
    this.#registry = registry;
    this.#stopWatching = () => {
      ended.abort();
      void registry.close();
    };
    onTestFinished(this.#stopWatching);
  }

  /** A rolling deployment: the team's old programs stop when every consumer calls its new provider. */
  async deploy(team: Team, name: string, start: (what: string) => ShellProcess): Promise<void> {
    const old = [...this.#running].find((one) => one.team === team);
    const added = { team, name, provider: start(`provide ${name}`), consumer: start("consume") };
    this.#running.add(added);
    for (const other of this.#sharing(team)) {
      await other.consumer.printed(` ${name}`);
      await added.consumer.printed(` ${other.name}`);
    }
    const { instances } = await this.#registry!.discover(team.service, { consistency: "linearizable" });
    for (const { id, host, port } of instances) {
      const answer = await fetch(`http://${host}:${port}`).then((response) => response.text(), String);
      if (answer === name) this.#living.set(id, name);
    }
    if (![...this.#living.values()].includes(name)) throw new Error(`${name} is not an instance`);
    if (old !== undefined) await this.#stop(old);
  }

  async stopAll(): Promise<void> {
    for (const deployment of this.#running) await this.#stop(deployment);
  }

  async #stop(stopped: Deployment): Promise<void> {
    for (const other of this.#sharing(stopped.team)) {
      this.#checkCalls(stopped, other);
      if (other !== stopped) this.#checkCalls(other, stopped);
    }
    this.#running.delete(stopped);
    for (const [id, name] of this.#living) if (name === stopped.name) this.#living.delete(id);
    this.rounds += roundsOf(stopped.consumer).length;
    for (const program of [stopped.consumer, stopped.provider]) program.signal("SIGKILL");
    await Promise.all([stopped.consumer.ended(), stopped.provider.ended()]);
  }

  /** From its first answer on, the provider must have answered in every round of the consumer. */
  #checkCalls(from: Deployment, to: Deployment): void {
    const answered = roundsOf(from.consumer).map((names) => names.includes(to.name));
    const missed = answered.slice(answered.indexOf(true)).filter((has) => !has).length;
    if (missed > 0) this.faults.push(`${from.name} did not reach ${to.name} in ${missed} rounds`);
  }

  /** Resolves when every consumer has begun and finished another round with all providers of its service. */
  async keepsCalling(): Promise<void> {
    for (const { team, name, consumer } of this.#running) {
      const before = roundsOf(consumer).length;
      const isComplete = (names: readonly string[]) =>
        this.#sharing(team).every((one) => names.includes(one.name));
      await waitFor(
        () =>
          roundsOf(consumer)
            .slice(before + 1)
            .some(isComplete),
        { what: `${name} calls on` },
      );
    }
    if (this.faults.length > 0) throw new Error(this.faults.join("\n"));
  }

  #sharing({ service }: Team): readonly Deployment[] {
    return [...this.#running].filter(({ team }) => team.service === service);
  }
}

/** The providers that have answered in each round. A failed request to the registry is no round: it is repeated. */
function roundsOf(consumer: ShellProcess): readonly (readonly string[])[] {
  return [...consumer.output.matchAll(/^\d+ listed, answers from (.*)\n/gm)].map(([, names]) =>
    names!.split(" "),
  );
}

test(
  "a fleet without credentials moves in, gets tokens and TLS, and no living provider leaves",
  { timeout: 600_000 },
  async (context) => {
    needs(context, "haproxy", "curl");
    const commands = new Map(teams.map((team) => [team, build(context, team.folder)]));
    const { file, of } = certificatesFor("n1", "n2", "n3");
    const authority = file("ca.crt");
    const cluster = await TestCluster.prepare({ flags: steadyLeader });
    const front = await portsWith(await freePortRun([0]));
    const tokens = cluster.useTokens();
    const admin = cluster.token!;
    const fleet = new Fleet();

    let scheme = "http";
    const urlOf = ({ clientUrl }: MemberProcess): string => clientUrl.replace("http", scheme);
    const operator = async (command: string, servers = cluster.members): Promise<string> => {
      const { status, stdout, stderr } = await rollcall(command.split(" "), {
        ROLLCALL_SERVER: servers.map(urlOf).join(","),
        ROLLCALL_TOKEN: admin,
        ROLLCALL_CA_FILE: scheme === "https" ? authority : "",
      });
      // `doctor` also fails for the checks of providers that were stopped on purpose.
      if (status !== 0 && command !== "doctor") throw new Error(`rollcall ${command}: ${stdout}${stderr}`);
      return stdout.trim();
    };
    const clientsWithout = async (what: string): Promise<readonly string[]> => {
      const { clients } = JSON.parse(await operator(`clients --without ${what} -o json`)) as ClientList;
      return clients.map(({ protocol, address }) => `${protocol} ${address}`).sort();
    };
    const doctorSays = (...texts: readonly string[]): Promise<boolean> =>
      waitFor(
        async () => {
          const said = (await operator("doctor")).replaceAll(/\s+/g, " ");
          if (!texts.every((text) => said.includes(text))) throw new Error(said);
          return true;
        },
        { what: `doctor says ${texts.join(", and ")}`, everyMs: 3_000, withinMs: 120_000 },
      );
    const watch = (): Promise<void> =>
      fleet.watchWith(
        new Registry({
          servers: cluster.members.map(urlOf),
          token: admin,
          ...(scheme === "https" && { tls: { ca: of("n1").ca } }),
        }),
      );
    const restartEach = async (flagsOf: (member: MemberProcess) => Record<string, string>): Promise<void> => {
      for (const member of cluster.members) {
        await member.kill("SIGTERM");
        member.start(flagsOf(member));
        await operator("wait ready", [member]);
        await fleet.keepsCalling();
      }
    };
    const deploy = (team: Team, version: "bare" | "token" | "tls", token = ""): Promise<void> => {
      const hasTls = version === "tls";
      const variables = [
        `SESSION_MS=10000 TOKEN=${token} CONSUL_HTTP_TOKEN=${token}`,
        ...(hasTls
          ? ["CA_FILE", "CONSUL_CACERT", "NODE_EXTRA_CA_CERTS"].map((name) => `${name}=${authority}`)
          : []),
      ];
      const address = [
        hasTls && team.name !== "zookeeper" ? "https://" : "",
        token !== "" && team.name === "eureka" ? `any:${token}@` : "",
        `127.0.0.1:${front[team.name]}`,
      ].join("");
      const start = (what: string) =>
        new ShellProcess(`env ${variables.join(" ")} ${commands.get(team)} ${what} ${address}`);
      return fleet.deploy(team, `${team.name}-${version}`, start);
    };

    // 1. Move in without credentials.
    const ports: Ports[] = [];
    writeFileSync(join(cluster.folder, "peer.secret"), "the-secret-that-all-members-share\n");
    for (const member of cluster.members) {
      const own = await portsWith(Number(new URL(member.clientUrl).port));
      ports.push(own);
      member.start({
        ...tokens,
        "peer-secret-file": join(cluster.folder, "peer.secret"),
        "trusted-proxies": `${proxyAddress}/32`,
        "consul-listen": `127.0.0.1:${own.consul}`,
        "zookeeper-listen": `127.0.0.1:${own.zookeeper}`,
        "nacos-listen": `127.0.0.1:${own.nacos}`,
      });
    }
    await cluster.ready();
    const config = join(cluster.folder, "haproxy.cfg");
    writeFileSync(config, haproxyConfig(front, ports));
    const haproxy = new ShellProcess(`haproxy -W -db -f ${config}`);
    await waitFor(() => fetch(`http://127.0.0.1:${front.eureka}/readyz`), { what: "HAProxy listens" });
    await operator(
      "anonymous set --write services keys configurations --check services --networks 127.0.0.1/32",
    );
    await watch();
    for (const team of teams) await deploy(team, "bare");
    const everyTeam = teams.map(({ name }) => `${name} 127.0.0.1`);
    expect(await clientsWithout("token")).toEqual(everyTeam);

    // 2. Give tokens, team by team. Running programs do not notice an added grant or a rotation.
    const secrets = new Map<Team, string>();
    for (const team of teams) {
      const grants = `--read services --check services:${team.service} --write services:${team.service} keys:services/`;
      await deploy(team, "token", await operator(`tokens add ${team.name} ${grants}`));
      await operator(`tokens change ${team.name} ${grants} configurations:${team.name}-`);
      secrets.set(team, await operator(`tokens rotate ${team.name} --overlap 1h`));
      await fleet.keepsCalling();
    }

    // 3. Offer TLS, and move the programs to it.
    await restartEach(({ id }) => ({
      "tls-mode": "both",
      "tls-cert-file": file(`${id}.crt`),
      "tls-key-file": file(`${id}.key`),
      "peer-tls-mode": "both",
      "peer-tls-cert-file": file(`${id}.crt`),
      "peer-tls-key-file": file(`${id}.key`),
      "peer-tls-ca-file": authority,
    }));
    scheme = "https";
    await watch();
    await doctorSays("All members reach each other with TLS", "without TLS are connected");
    expect(await clientsWithout("token")).toEqual([]);
    // HAProxy's health check would be locked out too.
    expect(await clientsWithout("tls")).toEqual(
      expect.arrayContaining([...everyTeam, `native ${proxyAddress}`]),
    );
    writeFileSync(config, haproxyConfig(front, ports, `check-ssl ca-file ${authority}`));
    haproxy.signal("SIGUSR2");
    for (const team of teams) await deploy(team, "tls", secrets.get(team));

    // 4. Close.
    await doctorSays("rollcall anonymous close", "it is safe to restart the members with --tls-mode tls");
    await operator("anonymous close");
    await restartEach(({ settings }) => ({
      "tls-mode": "tls",
      "peer-tls-mode": "tls",
      members: settings.flags["members"]!.replaceAll("http:", "https:"),
    }));
    // The members have just restarted, so they may not have heard every client yet.
    await doctorSays("Found no problem.");
    const register = `/v1/agent/service/register -X PUT -d '{"Name": "late"}' -sw %{http_code}`;
    await new ShellProcess(`curl http://127.0.0.1:${front.consul}${register}`).printed("400");
    await new ShellProcess(`curl --cacert ${authority} https://127.0.0.1:${front.consul}${register}`).printed(
      "403",
    );

    await fleet.keepsCalling();
    await fleet.stopAll();
    console.log(`${fleet.rounds} rounds of calls`);
    expect(fleet.faults).toEqual([]);
  },
);
