/**
 * Builds client programs, and takes them through what every program with a registry must survive. README.md
 * beside this file says what such a program does.
 */

import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, type TestContext } from "vitest";
import { accessRights, type GrantsJson } from "../../src/base/lib/access-token.ts";
import { grpcPortOffset } from "../../src/protocols/nacos/grpc/server.ts";
import { steadyLeader, TestCluster, type ClusterSettings } from "../support/clusters/cluster.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import { needs } from "../support/needs.ts";
import { ShellProcess } from "../support/machine/shell-process.ts";

interface Language {
  /** The file by which it is recognised. It pins the versions of the libraries. */
  readonly file: string;
  readonly needs: readonly string[];
  readonly build: string;
  readonly start: (folder: string) => string;
}

const languages: readonly Language[] = [
  {
    file: "build.sh",
    needs: ["go"],
    build: "bash build.sh",
    start: (folder) => `${folder}/program`,
  },
  {
    file: "go.mod",
    needs: ["go"],
    build: "go build -o program .",
    start: (folder) => `${folder}/program`,
  },
  {
    file: "package.json",
    needs: ["npm"],
    build: "npm install --silent --no-audit --no-fund --no-package-lock",
    start: (folder) => `node ${folder}/main.mjs`,
  },
  {
    file: "pom.xml",
    needs: ["java", "mvn"],
    build: "mvn --quiet --batch-mode package dependency:copy-dependencies",
    // Compiles quickly rather than well, because the programs run for seconds only.
    start: (folder) =>
      `java -XX:TieredStopAtLevel=1 -cp '${folder}/target/classes:${folder}/target/dependency/*' Main`,
  },
  {
    file: "requirements.txt",
    needs: ["python3"],
    build: '"python$(cat .python-version)" -m venv venv && venv/bin/pip install --quiet -r requirements.txt',
    start: (folder) => `${folder}/venv/bin/python ${folder}/main.py`,
  },
];

export const sources = fileURLToPath(new URL(".", import.meta.url));
/** Packages stay here, so that only the first run downloads them. */
const builds = fileURLToPath(new URL("../../node_modules/.cache/compatibility", import.meta.url));

/** `folder`: beside this file, such as `consul/go`. */
export function languageOf(folder: string): Language {
  const language = languages.find(({ file }) => existsSync(join(sources, folder, file)));
  if (language === undefined)
    throw new Error(`${folder} has no ${languages.map(({ file }) => file).join(" or ")}`);
  return language;
}

/** Builds the program in a folder beside this file, such as `consul/go`. Returns the command that starts it. */
export function build(context: TestContext, folder: string): string {
  const language = languageOf(folder);
  needs(context, ...language.needs);
  // Other versions get another folder. Maven would leave the old jars beside the new ones.
  const pins = hash("sha256", readFileSync(join(sources, folder, language.file))).slice(0, 8);
  const place = join(builds, `${folder}-${pins}`);
  mkdirSync(place, { recursive: true });
  cpSync(join(sources, folder), place, { recursive: true });
  execFileSync("bash", ["-c", language.build], { cwd: place, stdio: "inherit" });
  return language.start(place);
}

export interface Servers {
  readonly cluster: TestCluster;
  /** Where clients reach each member, `127.0.0.1:PORT`. */
  readonly addresses: readonly string[];
  /**
   * One address for clients that take only one. It leads to the first member that runs, as a load balancer
   * would.
   */
  readonly balancer: string;
}

export type Tokens = Readonly<Record<string, GrantsJson>>;

/** Those of the programs. The provider may write these keys and services beside `echo`, and the consumer may read them. */
export function tokensFor(...selectors: readonly string[]): Tokens {
  return {
    provider: { read: ["services"], write: ["services:echo", ...selectors], check: ["services:echo"] },
    consumer: { read: ["services", ...selectors] },
  };
}

/** A program finds its token in TOKEN. Most Consul clients read CONSUL_HTTP_TOKEN by themselves. */
export function startAs(token: string, command: string): ShellProcess {
  return new ShellProcess(`env TOKEN=${token} CONSUL_HTTP_TOKEN=${token} ${command}`);
}

interface ServerSettings {
  readonly size?: number;
  readonly flags?: ClusterSettings["flags"];
  /** By default `tokensFor()`. */
  readonly tokens?: Tokens;
  /** Why this test runs without tokens, although every cluster in production has them. */
  readonly withoutTokens?: string;
}

/**
 * Starts the members. `listen`: the option with the port of the protocol, such as `consul-listen`, if it has its own.
 */
export async function startServers(
  listen: string | null,
  { size = 3, flags = {}, tokens = tokensFor(), withoutTokens }: ServerSettings = {},
): Promise<Servers> {
  const cluster = await TestCluster.prepare({ size, flags: { ...steadyLeader, ...flags } });
  const distances = listen === "nacos-listen" ? [0, grpcPortOffset] : [0];
  const ports = await Promise.all(cluster.members.map(() => freePortRun(distances)));
  const own = ports.map((port) => `127.0.0.1:${port}`);
  const withTokens = withoutTokens === undefined ? tokenFlags(cluster, tokens) : {};
  for (const [i, member] of cluster.members.entries())
    member.start({ ...withTokens, ...(listen === null ? {} : { [listen]: own[i] ?? "" }) });
  await cluster.ready();
  const addresses = listen === null ? cluster.members.map(({ clientUrl }) => new URL(clientUrl).host) : own;
  return { cluster, addresses, balancer: await startBalancer(addresses) };
}

/** The name of a token is also its secret. The test itself gets the token `admin`. */
export function tokenFlags(cluster: TestCluster, grantsByName = tokensFor()): Record<string, string> {
  const named = (name: string) => ({ name, sha256: hash("sha256", name) });
  const limited = Object.entries(grantsByName).map(([name, grants]) => ({ ...named(name), grants }));
  const file = join(cluster.folder, "tokens.json");
  writeFileSync(file, JSON.stringify({ tokens: [{ ...named("admin"), rights: accessRights }, ...limited] }));
  cluster.token = "admin";
  return { "auth-tokens-file": file };
}

async function startBalancer(addresses: readonly string[]): Promise<string> {
  const server = createServer((client) => {
    const tryEach = ([address, ...others]: readonly string[]): void => {
      if (address === undefined) return void client.destroy();
      const member = connect(Number(address.split(":")[1]), "127.0.0.1");
      member.once("error", () => tryEach(others));
      member.once("connect", () => {
        member.removeAllListeners("error");
        pipeline(client, member, client, () => {});
      });
    };
    client.on("error", () => {});
    tryEach(addresses);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

interface Client {
  /** From `build`. */
  readonly command: string;
  /** What the program gets as its last argument. A function for a client that has its token in the address. */
  readonly registry: string | ((token: string) => string);
  /** The TTL with which the program registers, milliseconds. */
  readonly leaseMs: number;
}

/**
 * After a failure of a member or a client, the cluster pauses leases for an election, and clients need a while
 * to notice.
 */
const slackMs = 10_000;

/**
 * A running consumer finds and calls providers as they come, and loses one that is killed when its lease ends.
 * Everybody continues when the first member is killed, to which clients talk.
 */
export async function comeAndGo({ cluster }: Servers, { command, registry, leaseMs }: Client): Promise<void> {
  const start = (token: string, what: string): ShellProcess =>
    startAs(token, `${command} ${what} ${typeof registry === "string" ? registry : registry(token)}`);
  const consumer = start("consumer", "consume");
  const provide = (name: string): ShellProcess => start("provider", `provide ${name}`);
  const sees = (text: string): Promise<void> => consumer.printed(text, consumer.output.length);

  await sees("0 listed");
  const one = provide("one");
  await sees("1 listed, answers from one");
  provide("two");
  await sees("2 listed, answers from one two");

  one.signal("SIGKILL");
  const killedAt = performance.now();
  await sees("1 listed, answers from two");
  expect(performance.now() - killedAt).toBeLessThan(leaseMs + slackMs);

  await killMemberWithoutHolds(cluster);
  const three = provide("three");
  await sees("2 listed, answers from three two");
  three.signal("SIGKILL");
  // When its lease is over, that of the second provider would be too, if it had not found another member.
  await sees("1 listed, answers from two");
}

/**
 * Kills the first member. A hold would keep its providers listed for five minutes: the dead ones, and also those whose
 * client has not found another member.
 */
export async function killMemberWithoutHolds(cluster: TestCluster): Promise<void> {
  const first = cluster.members[0]!;
  const { status } = await cluster.request(first, "POST", "/v1/holds/off");
  expect(status).toBe(200);
  await first.kill();
}
