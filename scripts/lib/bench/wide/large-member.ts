// The member that is measured. It has TLS and tokens, as in production. The cases speak neither: each port has a plain
// one in front of it, in this process, which shows a client certificate.

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type AddressInfo, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { fileURLToPath } from "node:url";
import { parseSelector, type Grant } from "../../../../src/base/lib/access-token.ts";
import { makeCertificates } from "../../../../src/cli/access/certificates.ts";
import { changeTokens, newToken } from "../../../../src/cli/access/token-file.ts";
import { grpcPortOffset } from "../../../../src/protocols/nacos/grpc/server.ts";
import type { MemberProcess } from "../../../../test/support/clusters/member-process.ts";
import { freePortRun, freePorts } from "../../../../test/support/machine/free-ports.ts";
import { waitFor } from "../../../../test/support/time/wait-for.ts";
import { bigMember } from "../big-member.ts";
import { endMembers } from "../cluster.ts";
import type { Ports } from "./case.ts";
import { teamGrants, type Shape } from "./shapes.ts";

/** The turns of the main thread since the last question. */
export interface Turns {
  /** Without the pauses of the garbage collector, which depend on the heap and not on the request. */
  readonly longestMs: number;
  readonly totalMs: number;
}

export interface LargeMember {
  /** For a token with all rights. */
  readonly ports: Ports;
  /** For a token that may use only a part of the services and keys. */
  readonly teamPorts: Ports;
  /** An empty folder. */
  readonly folder: string;
  /** The size of its shape. */
  readonly count: number;
  /** Takes what must end with the member. */
  readonly endings: AsyncDisposableStack;
  readonly turnsSince: () => Promise<Turns>;
}

/** The processor time of an idle member in one second, with a margin. */
const idleMsMax = 100;

export async function withMember(
  shape: Shape,
  count: number,
  work: (member: LargeMember) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "rollcall-bench-"));
  const member = await bigMember({ root, instances: count, commands: shape.commands(count) });
  const [own = 0, consul = 0, etcd = 0, zookeeper = 0, xds = 0, dns = 0] = await freePorts(6);
  const nacos = await freePortRun([0, grpcPortOffset]);
  const gateways = { consul, etcd, zookeeper, xds, nacos };
  const secured = {
    ...gateways,
    nacosGrpc: nacos + grpcPortOffset,
    http: Number(new URL(member.clientUrl).port),
  };
  const file = (name: string): string => join(root, "tls", name);
  start(member, { ...gateways, dns }, own, file);

  const servers: Server[] = [];
  const portsFor = async (name: string): Promise<Ports> => {
    const [cert, key, ca] = [`${name}.crt`, `${name}.key`, "ca.crt"].map((one) => readFileSync(file(one)));
    const plain = Object.entries(secured).map(async ([protocol, port]) => {
      const server = plainPortBefore(port, { cert: cert!, key: key!, ca: ca! });
      servers.push(server);
      await once(server, "listening");
      return [protocol, (server.address() as AddressInfo).port] as const;
    });
    return { ...(Object.fromEntries(await Promise.all(plain)) as typeof secured), dns };
  };
  try {
    const [ports, teamPorts] = [await portsFor("client"), await portsFor("team")];
    const isReady = async (): Promise<boolean> => {
      member.mustNotHaveCrashed();
      return (await fetch(`http://127.0.0.1:${ports.http}/readyz`)).ok;
    };
    await waitFor(isReady, { what: "the member is ready", withinMs: 200_000 });
    const turnsSince = async (): Promise<Turns> =>
      (await (await fetch(`http://127.0.0.1:${own}`)).json()) as Turns;
    // After its start a member collects its garbage, and the leader builds the index of Consul's services.
    for (let busyMs = Infinity; busyMs > idleMsMax;) {
      await turnsSince();
      await sleep(1_000);
      busyMs = (await turnsSince()).totalMs;
    }
    await using endings = new AsyncDisposableStack();
    await work({ ports, teamPorts, folder: mkdtempSync(join(root, "work-")), count, endings, turnsSince });
  } finally {
    for (const server of servers) server.close();
    await endMembers([member]).finally(() => rmSync(root, { recursive: true, force: true }));
  }
}

function start(
  member: MemberProcess,
  gateways: Readonly<Record<string, number>>,
  turnsPort: number,
  file: (name: string) => string,
): void {
  makeCertificates(
    file(""),
    ["n1", "team"].map((id) => ({ id, hosts: [] })),
  );
  const grants = teamGrants.map((one): Grant => ({ right: "write", ...parseSelector(one)! }));
  const team = { name: "team", sha256: newToken().sha256, rights: [], namespace: null, servicePrefix: null };
  changeTokens(file("tokens.json"), (tokens) => [...tokens, { ...team, grants }]);
  const program = fileURLToPath(new URL("measured-member.ts", import.meta.url));
  member.settings = { ...member.settings, program, environment: { TURNS_PORT: String(turnsPort) } };
  const listen = Object.entries(gateways).map(
    ([name, port]) => [`${name}-listen`, `127.0.0.1:${port}`] as const,
  );
  member.start({
    ...Object.fromEntries(listen),
    // Nothing runs at the addresses of the instances, so checks must not connect to them.
    "check-networks": "127.0.0.1/32",
    "dns-reads": "services",
    "auth-tokens-file": file("tokens.json"),
    "tls-cert-file": file("n1.crt"),
    "tls-key-file": file("n1.key"),
    "tls-ca-file": file("ca.crt"),
  });
}

function plainPortBefore(port: number, credentials: Readonly<Record<"cert" | "key" | "ca", Buffer>>): Server {
  const options = { allowHalfOpen: true, noDelay: true };
  return createServer(options, (plain) => {
    plain.on("error", () => {});
    plain.once("data", (first: Buffer) => {
      const ALPNProtocols = first.toString("latin1", 0, 3) === "PRI" ? ["h2"] : [];
      const secured = connect({ host: "127.0.0.1", port, ALPNProtocols, ...credentials }).setNoDelay();
      secured.write(first);
      pipeline(plain, secured, plain, () => {});
    });
  }).listen(0, "127.0.0.1");
}
