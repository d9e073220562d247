/** The cluster of one day: three members with tokens and default timing, behind a balancer. It ends with this process. */

import { hash, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { accessRights } from "../../../../src/base/lib/access-token.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/server.ts";
import { freePortRun } from "../../../../test/support/free-ports.ts";
import { MemberProcess } from "../../../../test/support/member-process.ts";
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
  nacosGrpc: 6 + grpcPortOffset,
};
const gateways = ["consul", "etcd", "zookeeper", "nacos"] as const;
const balanced = ["http", "consul", "etcd", "zookeeper", "nacos", "nacosGrpc"] as const;

export interface Site extends Target {
  readonly members: readonly MemberProcess[];
  readonly links: Links;
  readonly disks: BrokenDisk;
  readonly balancer: Balancer;
}

export async function startSite(): Promise<Site> {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-torture-"));
  const members: MemberProcess[] = [];
  process.once("exit", () => {
    for (const member of members) if (member.isRunning) void member.kill();
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  });
  const [token, tokensFile] = [randomUUID(), join(folder, "tokens.json")];
  const tokens = [{ name: "fleet", sha256: hash("sha256", token), rights: accessRights }];
  writeFileSync(tokensFile, JSON.stringify({ tokens }));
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
      new MemberProcess({ id, dataFolder: join(folder, id), clientUrl, peerPort, flags, environment }),
    );
  }
  for (const member of members) member.start();
  await untilReady(members, 120_000);
  const balancer = new Balancer(members.map(({ clientUrl }) => clientUrl));
  const ports = await Promise.all(
    balanced.map(async (name) => [name, await balancer.listen(firsts.map((first) => first + offsets[name]))]),
  );
  return {
    members,
    links,
    disks,
    balancer,
    token,
    host: "127.0.0.1",
    hasTls: false,
    ports: Object.fromEntries(ports) as Site["ports"],
  };
}
