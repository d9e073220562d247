/**
 * Bugs that the properties of decisions, locks, DNS and the proxy, and the data of old releases, must find.
 * `test/vitest.config.ts` plants the one that PLANTED_MUTANT names.
 */

import type { Mutant } from "../simulation/mutants/mutant.ts";

export const propertyBugs: readonly (Mutant & Required<Pick<Mutant, "unitTest">>)[] = [
  {
    name: "a POST that was sent is sent again",
    file: "client/calls/call.ts",
    find: `response === null && !sent)`,
    replace: `response === null)`,
    unitTest: { file: "proxy/faults", error: /a POST has arrived twice/ },
  },
  {
    name: "a request that nobody has got is given up at the first dead instance",
    file: "client/calls/call.ts",
    find: `attempts ?? 4,`,
    replace: `attempts ?? 1, triesAll: false,`,
    unitTest: { file: "proxy/faults", error: /has failed, but was never sent/ },
  },
  {
    name: "DNS cuts the list before it filters by the address family",
    file: "protocols/dns/records.ts",
    find: `hostsOf(called.map(effective))`,
    replace: `hostsOf(called.slice(0, 32).map(effective))`,
    unitTest: { file: "dns/any-query", error: /it is empty, but an instance matches|it lacks instances/ },
  },
  {
    name: "a change of any instance ends the wait for critical checks",
    file: "protocols/consul/catalog/overview.ts",
    find: `if (isFailing) namespace.lastOfFailing`,
    replace: `namespace.lastOfFailing`,
    unitTest: { file: "guarantees/cost-of-services", only: "wakes", error: /has woken other waiters/ },
  },
  {
    name: "a change of any node wakes the queries for all services",
    file: "protocols/consul/blocking.ts",
    find: `return [...names, ...spellings`,
    replace: `return [nodesPlace, ...names, ...spellings`,
    unitTest: { file: "guarantees/cost-of-services", only: "of a node", error: /has woken the queries/ },
  },
  {
    name: "a rare exception turns off the fast count of keys",
    file: "state/keyspace/keyspace.ts",
    find: `if (end === undefined || except !== undefined ||`,
    replace: `if (end === undefined || except !== undefined || exceptAnnouncing !== undefined ||`,
    unitTest: { file: "guarantees/cost-of-keys", error: /it visits more keys in a larger range/ },
  },
  {
    name: "a decision waits only for the id of its instance",
    file: "state/registry/apply/decisions.ts",
    find: `retainedOverrides.claimPlace(command, now) ??`,
    replace: ``,
    unitTest: {
      file: "guarantees/decisions",
      only: "new id",
      error: /a decision has ended without an operator/,
    },
  },
  {
    name: "a provider's request ends an operator's drain",
    file: "state/registry/apply/patch.ts",
    find: `present?.until !== undefined)`,
    replace: `present?.until === "restart")`,
    unitTest: {
      file: "guarantees/decisions",
      only: "Consul",
      error: /a decision has ended without an operator/,
    },
  },
  {
    name: "a deleted lock has no delay",
    file: "state/keyspace/leases.ts",
    find: `changes.commit({ isEndOfLease: true });`,
    replace: `changes.commit();`,
    unitTest: { file: "guarantees/locks", only: "Consul", error: /two holders/ },
  },
  {
    name: "a change of an etcd lock wakes all its waiters",
    file: "protocols/etcd/queue-index.ts",
    find: `changes.length === 0 ? this.wakes.keys() : []`,
    replace: `this.wakes.keys()`,
    unitTest: {
      file: "guarantees/cost-of-waiting",
      only: "passes on",
      error: /the work grows with the size/,
    },
  },
  {
    name: "a leader that is deregistered frees its id at once",
    file: "state/registry/apply/deregister.ts",
    find: `return dueAt > state.now &&`,
    replace: `return dueAt < state.now &&`,
    unitTest: { file: "provider/leaders", error: /two leaders/ },
  },
  {
    name: "a leader that stops resigns before its work has ended",
    file: "client/provider/stopping.ts",
    find: `leadership.windDown();`,
    replace: `void leadership.close();`,
    unitTest: { file: "provider/leaders", error: /two leaders/ },
  },
  {
    name: "an old expire is applied by today's rule",
    file: "state/machine/renew-and-expire.ts",
    find: `const dues = isInForce("leaderDecides", state.counters)`,
    replace: `const dues = true`,
    unitTest: {
      file: "release/data/stored-data",
      only: "give the state hash",
      error: /the state hash of n1/,
    },
  },
];
