/** Two members in this process, each with its ports. The follower can lag, start, or be cut off. */

import { createHash } from "node:crypto";
import { expect, onTestFinished } from "vitest";
import { gateways, type GatewayName } from "../../src/base/config/gateways.ts";
import { defaultConfig, type Config } from "../../src/base/config/options.ts";
import { storeEndpoints, nativeRoutes } from "../../src/protocols/native/endpoints.ts";
import {
  accessRights,
  parseGrants,
  type AccessToken,
  type GrantsJson,
} from "../../src/base/lib/access-token.ts";
import { RollcallError } from "../../src/base/lib/errors.ts";
import type { Command, CommandResult } from "../../src/state/machine/commands.ts";
import { gatewayRoutes, startGateways } from "../../src/member/gateways.ts";
import { silentLogger } from "../../src/base/observability/logger.ts";
import type { Route } from "../../src/serving/listeners/http/endpoint.ts";
import {
  unknownStaleMs,
  type ReadOptions,
  type Renewal,
  type RenewalResult,
  type WriteOptions,
} from "../../src/cluster/replica/registry-member.ts";
import type { MemberCore } from "../../src/serving/core.ts";
import { serveNothing } from "../protocols/native/harness.ts";
import { freePortRun } from "../support/machine/free-ports.ts";
import { LocalMember } from "../support/clusters/local-member.ts";
import type { Endpoint } from "./driver.ts";

export type Protocol = GatewayName | "native";

/** Its name is also its secret. Without grants it may do everything. */
export function aToken(name: string, grants?: GrantsJson): AccessToken {
  const sha256 = createHash("sha256").update(name).digest();
  const token = { name, sha256, namespace: null, servicePrefix: null };
  return grants === undefined
    ? { ...token, rights: accessRights }
    : { ...token, rights: [], grants: parseGrants(grants)! };
}

export const admin = aToken("admin");

/** As in Raft, it has applied a write before it responds, and has everything before a linearizable read. */
class Follower extends LocalMember {
  /** It learns of changes only when a request makes it catch up. */
  isLagging = false;
  readonly #leader: LocalMember;

  constructor(leader: LocalMember) {
    super("n2");
    this.#leader = leader;
    this.leaderId = leader.id;
    leader.onEvents(() => {
      if (!this.isLagging) this.catchUp(leader);
    });
  }

  cutOff(): void {
    this.isLagging = true;
    this.leaderId = null;
  }

  /** Call it before anything is written. Its disk has nothing, and it has not heard from a leader. */
  starts(): void {
    this.cutOff();
    this.stale = unknownStaleMs;
  }

  override submit(command: Command, options: WriteOptions): Promise<CommandResult> {
    return this.#forward(() => this.#leader.submit(command, options));
  }

  override renew(renewals: readonly Renewal[], timeoutMs: number): Promise<RenewalResult[]> {
    return this.#forward(() => this.#leader.renew(renewals, timeoutMs));
  }

  override renewLease(id: string): Promise<RenewalResult> {
    return this.#forward(() => this.#leader.renewLease(id));
  }

  override read(options: ReadOptions): Promise<void> {
    const needsLeader =
      options.consistency === "linearizable" || (options.minRevision ?? 0) > this.registry.revision;
    if (needsLeader && this.leaderId !== null) this.catchUp(this.#leader);
    return super.read(options);
  }

  async #forward<Result>(write: () => Promise<Result>): Promise<Result> {
    if (this.leaderId === null) throw new RollcallError("no_leader", "This member knows no leader.");
    const result = await write();
    this.catchUp(this.#leader);
    return result;
  }
}

export interface Side<Member extends LocalMember> {
  readonly member: Member;
  readonly core: MemberCore;
  /** The HTTP routes of each protocol whose port is open. */
  readonly routes: readonly Route[];
  /** By default with the usual token of the world. */
  at(protocol: Protocol, token?: string): Endpoint;
  /** A request to the HTTP API with the token `admin`. */
  ask(method: string, path: string, body?: object): Promise<Response>;
}

export interface World {
  /** The errors that the members have logged. */
  readonly bugs: string[];
  readonly leader: Side<LocalMember>;
  readonly follower: Side<Follower>;
}

export interface WorldOptions {
  /** The name of the token that clients use by default. */
  readonly usualToken?: string;
  /** After this time without a leader, a member sends its clients away. Milliseconds. */
  readonly withoutLeaderMsMax?: number;
  /** With few watches and a low rate limit, so that a client can exhaust them. */
  readonly isSmall?: boolean;
}

/** `protocols`: those whose ports are opened. `tokens`: beside `admin`. The test fails if a member logs an error. */
export async function aWorld(
  protocols: readonly Protocol[],
  tokens: readonly AccessToken[] = [],
  { usualToken = admin.name, withoutLeaderMsMax = 200, isSmall = false }: WorldOptions = {},
): Promise<World> {
  const bugs: string[] = [];
  onTestFinished(() => expect(bugs, "errors in the log").toEqual([]));
  const logger = {
    ...silentLogger,
    error: (fields: object, message?: string) =>
      void bugs.push(`${message}: ${(fields as { err?: Error }).err?.stack}`),
  };
  const serve = async <Member extends LocalMember>(member: Member): Promise<Side<Member>> => {
    const config = await configFor(protocols);
    const atApiPort = [...storeEndpoints, ...(await gatewayRoutes(config))];
    const { core, server, url } = await serveNothing({
      logger,
      memberId: member.id,
      tokens: [admin, ...tokens],
      gateways: atApiPort,
      watchLimits: { servedAgainMs: 200, turnedAwayMs: 200, ...(isSmall && { streamsMax: 64 }) },
      ...(isSmall && { rates: { reads: 20, writes: 20 } }),
      // The drivers send no signs of life.
      presenceLimits: { silenceMsMax: 600_000, ...(isSmall && { sessionsMax: 64 }) },
    });
    const routes = [...nativeRoutes, ...atApiPort];
    const open = server.open.bind(server);
    server.open = (listen, own, protocol = "native") => {
      routes.push(...own.map((route) => ({ ...route, protocol })));
      return open(listen, own, protocol);
    };
    const ports = await startGateways(config, core, server);
    member.withoutLeaderMsMax = withoutLeaderMsMax;
    core.setMember(member);
    const headers = { Authorization: `Bearer ${admin.name}` };
    return {
      member,
      core,
      routes,
      at: (protocol, token = usualToken) => ({
        url,
        token,
        core,
        ports: protocol === "native" ? [] : (ports.get(protocol) ?? []),
      }),
      ask: (method, path, body) =>
        fetch(url + path, { method, headers, body: body === undefined ? null : JSON.stringify(body) }),
    };
  };
  const leader = new LocalMember("n1");
  return { bugs, leader: await serve(leader), follower: await serve(new Follower(leader)) };
}

async function configFor(protocols: readonly Protocol[]): Promise<Config> {
  let config = defaultConfig();
  for (const gateway of gateways) {
    if (!("port" in gateway) || !protocols.includes(gateway.name)) continue;
    // Nacos also takes its port + 1000.
    config = { ...config, [gateway.switchedBy]: { host: "127.0.0.1", port: await freePortRun([0, 1_000]) } };
  }
  return config;
}
