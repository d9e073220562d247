/** The cluster of one day: three members with tokens and default timing, behind a balancer. It ends with this process. */

import { hash, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Json } from "../../../../src/api/types.ts";
import { accessRights } from "../../../../src/base/lib/access-token.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import { freePortRun } from "../../../../test/support/machine/free-ports.ts";
import { MemberProcess } from "../../../../test/support/clusters/member-process.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { untilReady } from "../../bench/cluster.ts";
import { Links } from "../links.ts";
import { BrokenDisk, compileShim } from "../power.ts";
import { Balancer } from "./balancer.ts";
import type { Target } from "./clients/protocol.ts";

/** From the first port of a member. */
const offsets = {
  http: 0,
  peer: 1,
  relay: 2,
  consul: 3,
  etcd: 4,
  zookeeper: 5,
  nacos: 6,
  provider: 7,
  nacosGrpc: 6 + grpcPortOffset,
};
const gateways = ["consul", "etcd", "zookeeper", "nacos"] as const;
const balanced = ["http", "consul", "etcd", "zookeeper", "nacos", "nacosGrpc"] as const;

export type Namespace = "default" | "staging";
export type Roles = Readonly<Record<"leader" | "follower", MemberProcess>>;

export interface Site {
  readonly folder: string;
  /** The main file of the `rollcall` command that is measured. */
  readonly program: string;
  readonly members: readonly MemberProcess[];
  readonly links: Links;
  readonly disks: BrokenDisk;
  readonly balancer: Balancer;
  /** Only for the providers that a day puts there. */
  readonly secondBalancer: Balancer;
  /** Of both balancers. They have the numbers of the first member's ports, so that no other day uses them. */
  readonly ports: Target["ports"];
  readonly providerPort: number;
  /** By their default namespace. The token of `default` has all rights. */
  readonly tokens: Readonly<Record<Namespace, string>>;
}

/** `checkout`: the folder whose sources the members run. */
export async function startSite(checkout: string): Promise<Site> {
  const program = join(checkout, "src/cli/main.ts");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-torture-"));
  const members: MemberProcess[] = [];
  process.once("exit", () => {
    for (const member of members) if (member.isRunning) void member.kill();
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  });
  const tokens = { default: randomUUID(), staging: randomUUID() };
  const tokensFile = join(folder, "tokens.json");
  const entries = [
    { name: "fleet", sha256: hash("sha256", tokens.default), rights: accessRights },
    {
      name: "staging",
      sha256: hash("sha256", tokens.staging),
      rights: ["read", "write", "check"],
      namespace: "staging",
    },
  ];
  writeFileSync(tokensFile, JSON.stringify({ tokens: entries }));
  const [links, disks] = [new Links(), new BrokenDisk(join(folder, "disks"))];
  const environment = { LD_PRELOAD: compileShim(folder), ...disks.environment() };
  const firsts = await Promise.all([1, 2, 3].map(() => freePortRun(Object.values(offsets))));
  for (const [i, first] of firsts.entries()) {
    const [id, peerPort, clientUrl] = [`n${i + 1}`, first + offsets.peer, `http://127.0.0.1:${first}`];
    await links.add({ id, port: first + offsets.relay, targetPort: peerPort });
    const flags = {
      members: firsts.map((port, n) => `n${n + 1}=http://127.0.0.1:${port + offsets.relay}`).join(),
      "auth-tokens-file": tokensFile,
      "disk-reserve-bytes": "65536",
      ...Object.fromEntries(gateways.map((name) => [`${name}-listen`, `127.0.0.1:${first + offsets[name]}`])),
    };
    members.push(
      new MemberProcess({
        id,
        dataFolder: join(folder, id),
        clientUrl,
        peerPort,
        flags,
        program,
        environment,
      }),
    );
  }
  for (const member of members) member.start();
  await untilReady(members, 120_000);
  const urls = members.map(({ clientUrl }) => clientUrl);
  const portOf = (name: keyof typeof offsets): number => firsts[0]! + offsets[name];
  const routes = balanced.map((name) => ({
    port: portOf(name),
    targets: firsts.map((first) => first + offsets[name]),
  }));
  return {
    folder,
    program,
    members,
    links,
    disks,
    balancer: new Balancer(urls, routes),
    secondBalancer: new Balancer(urls, routes),
    ports: Object.fromEntries(balanced.map((name) => [name, portOf(name)])) as Site["ports"],
    providerPort: portOf("provider"),
    tokens,
  };
}

/** Calls the API of the first member that runs. */
export async function ask<Body>({ members, tokens }: Site, method: string, path: string): Promise<Body> {
  const response = await fetch(members.find(({ isRunning }) => isRunning)!.clientUrl + path, {
    method,
    headers: { authorization: `Bearer ${tokens.default}` },
    signal: AbortSignal.timeout(10_000),
  });
  if (!response.ok) throw new Error(`${method} ${path} failed: ${await response.text()}`);
  return (await response.json()) as Body;
}

/** Waits for the end of an election. */
export async function rolesOf(site: Site): Promise<Roles> {
  const findLeader = async (): Promise<MemberProcess | undefined> => {
    const { leader } = await ask<{ readonly leader: string | null }>(site, "GET", "/v1/cluster");
    return site.members.find(({ id, isRunning }) => id === leader && isRunning);
  };
  const leader = await waitFor(findLeader, { what: "the cluster has a leader", everyMs: 200 });
  return { leader, follower: site.members.find((member) => member !== leader && member.isRunning)! };
}

export async function isExpiryHeld(site: Site): Promise<boolean> {
  return (await ask<Json<"holds">>(site, "GET", "/v1/holds")).holds.length > 0;
}
