/**
 * A row that cannot fail looks exactly like one that holds. So each row has a bug that it must catch. A bug replaces one
 * text in `src/`, as the simulator's mutants do. When you change that text, change it here too.
 */

import type { Mutant } from "../simulation/mutants/mutant.ts";
import type { Guarantee } from "./driver.ts";
import type { ReadGuarantee } from "./read-rows.ts";

interface Bug extends Mutant {
  /** The title of a driver that catches it, or "every route". */
  readonly caughtBy: string;
  /** Matches the message of the failure, so that a bug which merely breaks the member does not count. */
  readonly error: RegExp;
}

const staleReadsRefused = {
  file: "serving/listeners/http/endpoint.ts",
  find: 'const { consistency = "local", waitMs, maxStaleMs = null } = level;',
  replace: 'const { consistency = "local", waitMs, maxStaleMs = 10_000 } = level;',
};

export const bugs: Readonly<Record<Guarantee | ReadGuarantee, Bug>> = {
  writesInLog: {
    name: "a member acknowledges a registration that its own copy already has",
    file: "serving/caller.ts",
    find: "return this.write(command, limits);",
    replace: `const known = this.view.instance(instance);
      if (known !== null) return { ok: true, kind: "register", instance: known };
      return this.write(command, limits);`,
    caughtBy: "discovery",
    error: /after the second registration: expected \[\] to/,
  },
  storesInLog: {
    name: "a member acknowledges a value that its own copy already has",
    file: "protocols/nacos/change-keys.ts",
    find: "const compare =",
    replace: "if (operations.length === 0) return result; const compare =",
    caughtBy: "Nacos HTTP",
    error: /expected 'new' to be 'old'/,
  },
  sendsSubscribersAway: {
    name: "a member without a majority keeps its subscribers",
    file: "serving/follow/subscriptions.ts",
    find: "options.staysWithoutLeader !== true",
    replace: "options.staysWithoutLeader === false",
    caughtBy: "Consul",
    error: /ended as unavailable: expected false/,
  },
  sendsProvidersAway: {
    name: "a member without a majority removes the instances of its providers",
    file: "serving/writes/presence.ts",
    find: 'end.cause === "revoked" && end.isRemoved',
    replace: "true",
    caughtBy: "Nacos gRPC",
    error: /left to the provider: expected \[\] to/,
  },
  leavesForBetter: {
    name: "a member that is behind gives old lists to clients that cannot see their age",
    file: "serving/clients/sending-away.ts",
    find: "!this.#core.traits.of(protocol).reportsStaleness",
    replace: "false",
    caughtBy: "DNS",
    error: /expected 'accepted' to be 'unavailable'/,
  },
  readsWithoutMajority: {
    name: "old data is refused by default",
    ...staleReadsRefused,
    caughtBy: "text",
    error: /too_stale/,
  },
  startingMember: {
    name: "a starting member confirms every absence",
    file: "serving/caller.ts",
    find: "if (this.member.staleMs() < unknownStaleMs) return;",
    replace: "if (this.member.staleMs() <= unknownStaleMs) return;",
    caughtBy: "etcd gRPC",
    error: /expected 'accepted' to be 'unavailable'/,
  },
  endsSubscribers: {
    name: "a subscription outlives its token",
    file: "serving/follow/subscriptions.ts",
    find: "return revoked(identity, tokens);",
    replace: "continue;",
    caughtBy: "xDS",
    error: /ended as denied: expected false/,
  },
  endsProviders: {
    name: "the instances of a removed token stay until their leases end",
    file: "serving/writes/presence.ts",
    find: 'end.cause === "revoked" && end.isRemoved',
    replace: "false",
    caughtBy: "HTTP API with streams",
    error: /instances of the token: expected \[ \{/,
  },
  changedGrants: {
    name: "any change of grants ends a connection",
    file: "serving/follow/subscriptions.ts",
    find: "this.#mayStay?.(rights, identity.rights) ?? rights.includes(identity.rights)",
    replace: "false",
    caughtBy: "Nacos gRPC",
    error: /the subscription has ended: expected true/,
  },
  newToken: {
    name: "a member that is behind calls a new token wrong",
    file: "serving/access/catch-up.ts",
    find: 'consistency: "linearizable"',
    replace: 'consistency: "local"',
    caughtBy: "Nacos HTTP",
    error: /a new token: expected 'denied'/,
  },
  withoutToken: {
    name: "a wrong token gets the anonymous grants",
    file: "serving/access/tokens.ts",
    find: "this.#withSecret(token));",
    replace: "(this.#withSecret(token) ?? this.withoutSecret(shown, address)));",
    caughtBy: "Eureka",
    error: /a wrong token: expected 'accepted'/,
  },
  namespaces: {
    name: "a limited token gets the instances of all namespaces",
    file: "serving/reads/view.ts",
    find: "this.#discover(namespace, name).instances(namespace, name, filter)",
    replace: "this.#all.namespaces().flatMap((each) => this.#all.instances(each.name, name, filter))",
    caughtBy: "text",
    error: /expected \[ 1, 91 \] to deeply equal \[ 1 \]/,
  },
  tokenNamespace: {
    name: "every token uses the default namespace",
    file: "serving/caller.ts",
    find: "this.rights.defaultNamespace",
    replace: '"default"',
    caughtBy: "Consul",
    error: /403 The token "staging" may not write the service "default\/web"/,
  },
  drainWaits: {
    name: "a drain does not wait",
    file: "serving/follow/propagation.ts",
    find: "if (marks?.size === 0) return done(true);",
    replace: "return done(true);",
    caughtBy: "Nacos gRPC",
    error: /notices at the end of the drain: expected (\d+) to be greater than \1/,
  },
  drainSurvives: {
    name: "a new registration ends a drain",
    file: "state/registry/apply/decisions.ts",
    find: "namesProcess && session !== before.session ? drainOfNextProcess(before.drain) : before.drain",
    replace: "null",
    caughtBy: "Nacos gRPC",
    error: /after the reconnect: expected \[ 'up' \]/,
  },
  requestMetrics: {
    name: "the requests of gateways count for our own API",
    file: "member/gateways.ts",
    find: "({ protocol: name, ...route })",
    replace: "route",
    caughtBy: "Eureka",
    error: /successes: expected 0 to/,
  },
  subscriptionMetrics: {
    name: "a subscription that has ended still counts",
    file: "serving/follow/subscriptions.ts",
    find: "this.#metrics.subscriptionsChanged(request.protocol, -1);",
    replace: "",
    caughtBy: "etcd gRPC",
    error: /still counted: expected 1 to/,
  },
  drainPolls: {
    name: "any read counts as a read of the drain",
    file: "serving/clients/polling.ts",
    find: "(poller.revision ?? -1) < drain.revision",
    replace: "poller.revision === null",
    caughtBy: "Eureka",
    error: /before its next read/,
  },
  consumers: {
    name: "a client that only reads is no consumer",
    file: "serving/clients/clients.ts",
    find: "reads(requester: Requester, consumed: Consumed, revision: number): void {",
    replace:
      "reads(requester: Requester, consumed: Consumed, revision: number): void { if (consumed) return;",
    caughtBy: "Prometheus",
    error: /consumers: expected \{ clients: \[\]/,
  },
  teams: {
    name: "a grant covers every name",
    file: "serving/access/rights.ts",
    find: " && coversName(grant, resource);",
    replace: ";",
    caughtBy: "ZooKeeper",
    error: /expected 'accepted' to be 'denied'/,
  },
  foreignAddresses: {
    name: "only the instance that a key announces needs a right",
    file: "serving/access/command-rights.ts",
    find: "[...announced, ...read]",
    replace: "announced",
    caughtBy: "ZooKeeper",
    error: /to B's service: expected 'accepted' to be 'denied'/,
  },
  exhaustion: {
    name: "a full pool refuses every token",
    file: "serving/overload/shares.ts",
    find: "over > this.#reserve ||",
    replace: "over > 0 ||",
    caughtBy: "HTTP API with streams",
    error: /503 \/v1\/presence/,
  },
  memberHealth: {
    name: "a member that the leader cannot reach counts as healthy",
    file: "serving/member-health.ts",
    find: "const isReachable = peer?.reachable === true;",
    replace: "const isReachable = peer !== undefined;",
    caughtBy: "DNS",
    error: /healthy members after a failure/,
  },
  manyWriters: {
    name: "a write that meets another one is not tried again",
    file: "serving/writes/update.ts",
    find: "while (performance.now() < endsAtMs)",
    replace: "while (false)",
    caughtBy: "Nacos HTTP",
    error: /Too many clients/,
  },
  routesAtStart: {
    name: "a starting member says that a service has no history",
    file: "serving/reads/view.ts",
    find: "this.#found(this.#forService(namespace, name).history(namespace, name, query))",
    replace: "this.#forService(namespace, name).history(namespace, name, query)",
    caughtBy: "every route",
    error: /^\+ +"native \/v1\/services\/\{service\}\/history"/m,
  },
  routesFromDisk: {
    name: "a starting member refuses a Nacos service that has no record",
    file: "serving/reads/view.ts",
    find: 'keyResource(name)?.kind !== "services"',
    replace: "true",
    caughtBy: "every route",
    error: /^\+ +"nacos \/nacos\/v1\/ns\/catalog\/services"/m,
  },
  routesWithoutMajority: {
    name: "old data is refused at the routes of our own API",
    ...staleReadsRefused,
    caughtBy: "every route",
    error: /^\+ +"native \/v1\/namespaces"/m,
  },
  routesOfTeams: {
    name: "the list of services ignores the token",
    file: "serving/reads/view.ts",
    find: "this.#isLimited ? this.#servicesSeen(namespace, page)",
    replace: "false ? this.#servicesSeen(namespace, page)",
    caughtBy: "every route",
    error: /^\+ +"nacos ServiceListRequest"/m,
  },
  routesOfNamespaces: {
    name: "a grant covers every namespace",
    file: "serving/access/rights.ts",
    find: "(namespace !== null && namespace !== resource.namespace)",
    replace: "false",
    caughtBy: "every route",
    error: /^\+ +"native \/v1\/services"/m,
  },
};
