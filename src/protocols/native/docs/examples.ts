/**
 * An example of each endpoint, for /openapi.json and /docs. A test checks each against the schemas of its
 * endpoint.
 */

import { ownVersion } from "../../../base/config/package.ts";
import { grantsJson } from "../../../base/lib/access-token.ts";
import { Rights } from "../../../serving/access/rights.ts";
import { problemKinds } from "../../../serving/listeners/http/problem.ts";

export interface Example {
  /** The names in its path, where they are not `exampleNames`. */
  readonly names?: Readonly<Record<string, string>>;
  /** Without the question mark. */
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
  /** The request and its response stay open after their first lines. */
  readonly staysOpen?: true;
  /** The response is not for a terminal. */
  readonly saveAs?: string;
  /** The file that is the body. */
  readonly upload?: string;
  /** The first response that the endpoint lists. A text if it has no schema; empty for a document. */
  readonly response: unknown;
  /** The second one, if it has a body. */
  readonly otherResponse?: unknown;
}

/** The names in the paths of all examples. */
export const exampleNames: Readonly<Record<string, string>> = {
  namespace: "team-a",
  service: "web",
  id: "web-1",
  name: "shop",
  scope: "token",
  code: "superseded",
  file: "index.js",
  person: "company:4711",
};

const declared = {
  host: "10.0.0.7",
  port: 8080,
  zone: "eu-1a",
  tags: ["blue"],
  metadata: { owner: "payments" },
  ttlMs: 30_000,
};
const instance = {
  namespace: "default",
  service: "web",
  id: "web-1",
  ...declared,
  weight: 1,
  status: "up",
  incarnation: 42,
  revision: 42,
  registeredAt: "2026-11-20T09:00:00.000Z",
};
const login = {
  person: { id: "company:4711", name: "on-call@example.com" },
  token: "shop",
  expiresAt: "2026-11-20T17:00:00.000Z",
};
const signIn = { issuer: "company", redirectUrl: "http://127.0.0.1:7401/" };
const single = { ...instance, expiresInMs: 29_980 };
const key = { service: "web", id: "web-1" };
const settings = {
  protectionMinInstances: 5,
  protectionMaxExpiredPercent: 50,
  protectionWindowMs: 30_000,
  protectionHoldMs: 300_000,
  trafficSplit: {},
};
const token = {
  name: "shop",
  source: "cluster",
  grants: { read: ["services"], write: ["services:shop-", "keys:shop/"] },
  createdAt: "2026-11-20T09:00:00.000Z",
  lifetimeMs: 7_776_000_000,
  expiresAt: "2027-02-18T09:00:00.000Z",
  expired: false,
  previousExpiresAt: null,
};
const asAdmin = { Authorization: "Bearer THE-ADMIN-SECRET" };
const secret = "THE-SECRET";
const quota = {
  scope: "token",
  name: "shop",
  instances: 500,
  bytes: null,
  used: { instances: 2, bytes: 2_400 },
};
const member = {
  id: "n1",
  role: "leader",
  voter: true,
  canStop: true,
  clientUrl: "http://127.0.0.1:7401",
  peerUrl: "http://127.0.0.1:7501",
  reachable: true,
  lastContactMs: 0,
  matchIndex: 810,
  appliedIndex: 810,
  version: ownVersion(),
  diskWriteMs: 0.9,
  eventLoopLagMs: 0,
  peerTls: { mode: "plain" as const, reached: [] },
};
const cluster = {
  clusterId: "0b6f7c1e-5c1f-4f0e-9d53-1f6ce4a1f0aa",
  member: "n1",
  leader: "n1",
  term: 3,
  commitIndex: 810,
  appliedIndex: 810,
  revision: 42,
  quorum: 2,
  failuresTolerated: 1,
  weaknesses: [],
  members: [member],
  checks: [{ name: "leader", ok: true, detail: "" }],
  expiry: { mode: "on", holds: [] },
  requests: { perSecond: 35, token: null, address: { name: "127.0.0.1", percent: 100 } },
  setup: { tokens: false, gateways: [] },
};

const anonymous = { grants: { write: ["services"] }, networks: ["10.0.0.0/8"] };

const client = {
  protocol: "native",
  address: "127.0.0.1",
  token: null,
  tls: false,
  members: ["n2"],
  lastSeenAt: "2026-12-23T16:24:28.043Z",
  subscribed: false,
};

const polling = {
  allKnow: true,
  isInUse: false,
  remainingMs: 0,
  behind: 0,
  awaited: 0,
  consumers: [],
  unknownAt: [],
};

export const examples: Readonly<Record<string, Example>> = {
  registerInstance: {
    body: { ...declared, session: "4f8a" },
    response: { instance: single, revision: 42, created: true, changed: true, renewAfterMs: 9_120 },
    otherResponse: { instance: single, revision: 42, created: false, changed: false, renewAfterMs: 9_120 },
  },
  renewInstance: {
    body: { incarnation: 42 },
    response: { ttlMs: 30_000, expiresInMs: 29_996, renewAfterMs: 8_840, incarnation: 42 },
  },
  patchInstance: {
    headers: { "If-Match": '"42"' },
    body: { weight: 5, version: null },
    response: { instance: { ...single, weight: 5, revision: 43 }, revision: 43, changed: true },
  },
  deregisterInstance: { query: "incarnation=42", response: { revision: 44 } },
  getInstance: { response: { instance: single, revision: 42 } },
  drainInstance: {
    body: { reason: "deploy 7", waitMs: 5_000 },
    response: { revision: 43, propagated: true, polling },
  },
  undrainInstance: { response: { instance: { ...single, revision: 44 }, revision: 44, changed: true } },
  getDrainProgress: { response: polling },
  renewInstances: {
    body: {
      renewals: [
        { ...key, incarnation: 42 },
        { ...key, id: "web-9" },
      ],
    },
    response: {
      results: [
        { ok: true, expiresInMs: 29_996, incarnation: 42 },
        {
          ok: false,
          code: "not_registered",
          detail: "web-9 is not registered in service web of namespace default; register it again",
        },
      ],
      renewAfterMs: 9_300,
    },
  },
  applyBatch: {
    body: {
      operations: [
        { op: "patch", ...key, weight: 5 },
        { op: "deregister", ...key },
      ],
    },
    response: {
      results: [
        { status: 200, instance: { ...instance, weight: 5, revision: 43 }, revision: 43, changed: true },
        { status: 200, revision: 44 },
      ],
      revision: 44,
    },
  },
  attachPresence: {
    headers: { "Content-Type": "application/x-ndjson" },
    body: { instances: [{ ...key, incarnation: 42 }] },
    staysOpen: true,
    response: { type: "attached", connection: 7, attached: [true] },
  },
  putOverride: {
    body: { weight: 0, reason: "suspected memory leak", endsInMs: 3_600_000 },
    response: {
      instance: {
        ...single,
        weight: 0,
        revision: 43,
        override: { weight: 0, reason: "suspected memory leak", endsInMs: 3_600_000 },
        declared: { weight: 1 },
      },
      revision: 43,
      changed: true,
    },
  },
  patchOverride: {
    body: { weight: 3, reason: "larger machine" },
    response: {
      instance: {
        ...single,
        weight: 3,
        revision: 43,
        override: { weight: 3, reason: "larger machine" },
        declared: { weight: 1 },
      },
      revision: 43,
      changed: true,
    },
  },
  deleteOverride: { response: { instance: { ...single, revision: 44 }, revision: 44, changed: true } },
  discoverInstances: {
    query: "tag=blue&order=near&nearZone=eu-1a",
    response: { namespace: "default", service: "web", revision: 42, protected: false, instances: [instance] },
  },
  explainDiscovery: {
    query: "zone=eu-1b",
    response: { instances: [{ id: "web-1", returned: false, reasons: ['zone is "eu-1a", wanted "eu-1b"'] }] },
  },
  getLeases: { query: "id=web-1", response: { leases: { "web-1": 21_400 } } },
  whoAmI: {
    response: {
      name: null,
      rights: ["read", "write", "operate", "check", "admin"],
      namespace: null,
      servicePrefix: null,
      grants: grantsJson(Rights.all.grants),
    },
  },
  listTokens: { headers: asAdmin, response: { tokens: [token] } },
  addToken: {
    headers: asAdmin,
    body: { name: token.name, grants: token.grants, lifetimeMs: token.lifetimeMs },
    response: { ...token, token: secret },
  },
  changeToken: { headers: asAdmin, body: { grants: token.grants }, response: token },
  rotateToken: {
    headers: asAdmin,
    body: { overlapMs: 3_600_000 },
    response: { ...token, previousExpiresAt: "2026-11-20T10:00:00.000Z", token: secret },
  },
  removeToken: { headers: asAdmin, response: { name: "shop" } },
  logIn: { body: { jwt: "JWT" }, response: { secret: "rollcall_login_SECRET", ...login, tokens: ["shop"] } },
  logOut: {
    headers: { Authorization: "Bearer rollcall_login_SECRET" },
    response: { person: login.person.id },
  },
  listSignInIssuers: { response: { issuers: ["company"] } },
  beginSignIn: {
    body: signIn,
    response: {
      url: "https://login.example.com/auth?client_id=rollcall&state=STATE",
      pending: { ...signIn, state: "STATE", nonce: "NONCE", verifier: "VERIFIER" },
    },
  },
  listLogins: {
    headers: asAdmin,
    response: { logins: [{ ...login, createdAt: "2026-11-20T09:00:00.000Z" }] },
  },
  endLogins: { headers: asAdmin, response: { person: login.person.id } },
  releaseHeld: { body: { ids: ["web-1"] }, response: { released: [], revision: 42 } },
  getHolds: { response: { mode: "on", holds: [] } },
  endHolds: { response: { mode: "on", holds: [] } },
  turnHoldsOff: { response: { mode: "off", holds: [] } },
  turnHoldsOn: { response: { mode: "on", holds: [] } },
  getAnonymous: { response: anonymous },
  putAnonymous: { headers: asAdmin, body: anonymous, response: anonymous },
  deleteAnonymous: { headers: asAdmin, response: { grants: {}, networks: [] } },
  listQuotas: { response: { quotas: [quota] } },
  putQuota: { body: { instances: 500 }, response: quota },
  deleteQuota: { response: { scope: "token", name: "shop" } },
  listAudit: {
    query: "kind=settings&limit=20",
    response: {
      entries: [
        {
          sequence: 7,
          at: "2026-11-20T09:00:00.000Z",
          action: "quota.set",
          subject: "token:shop",
          detail: "500 instances",
          by: null,
          protocol: "native",
          address: "127.0.0.1",
          member: "n1",
          count: 1,
          firstAt: "2026-11-20T09:00:00.000Z",
        },
      ],
    },
  },
  listClients: { response: { clients: [client], total: 1, silentMembers: [] } },
  listConsumers: {
    response: {
      clients: [{ ...client, reads: "service", followsSplit: "ifNodeClient" }],
      total: 1,
      silentMembers: [],
    },
  },
  getUsage: {
    response: {
      instanceBytes: 2_400,
      keyBytes: 0,
      historyBytes: 530,
      namespaces: [{ name: "default", instances: 2, bytes: 2_400 }],
      tokens: [],
      pools: {
        leases: [],
        deletedConfigurations: [],
        emptyServices: [],
        retainedOverrides: [],
        idempotencyResults: [],
      },
      services: [{ namespace: "default", name: "web", instances: 2, bytes: 2_400 }],
      keys: [],
    },
  },
  getActivity: {
    response: {
      stepMs: 5_000,
      steps: [{ registrations: 2, renewals: 310, expiries: 0, requests: 340, requestMs: 4.1, commitMs: 2.3 }],
      elections: [
        { at: "2026-11-20T09:00:00.000Z", term: 2, leader: "n1", reason: "there was no leader before" },
      ],
    },
  },
  listRecentEvents: {
    query: "type=registered&limit=1",
    response: {
      events: [
        {
          service: "web",
          revision: 42,
          at: "2026-11-20T09:00:00.000Z",
          type: "registered",
          id: "web-1",
          incarnation: 42,
          member: "n1",
          host: "10.0.0.7",
          port: 8080,
        },
      ],
      next: "42",
    },
  },
  listHistory: {
    query: "id=web-1&limit=2",
    response: {
      events: [
        {
          revision: 42,
          at: "2026-11-20T09:00:00.000Z",
          type: "registered",
          id: "web-1",
          incarnation: 42,
          member: "n1",
          host: "10.0.0.7",
          port: 8080,
        },
        {
          revision: 41,
          at: "2026-11-20T08:59:58.000Z",
          type: "deregistered",
          id: "web-1",
          incarnation: 37,
          member: "n1",
          host: "10.0.0.7",
          port: 8080,
        },
      ],
      next: "41",
    },
  },
  getSettings: { response: { settings, revision: 42 } },
  putSettings: {
    body: { trafficSplit: { v1: 95, v2: 5 } },
    response: { settings: { ...settings, trafficSplit: { v1: 95, v2: 5 } }, revision: 43 },
  },
  removeService: { response: { revision: 44 } },
  listServices: {
    query: "prefix=we&limit=100",
    response: {
      revision: 42,
      services: [
        {
          namespace: "default",
          name: "web",
          revision: 42,
          instances: { total: 1, up: 1, starting: 0, draining: 0, down: 0, suspect: 0, outOfService: 0 },
          protected: false,
        },
      ],
    },
  },
  listNamespaces: { response: { namespaces: [{ name: "default", services: 1, instances: 1 }] } },
  watchServices: {
    query: "service=web&afterRevision=41",
    headers: { Accept: "application/x-ndjson" },
    staysOpen: true,
    response: { type: "put", revision: 42, instance },
  },
  getCluster: { response: cluster },
  getStateHash: { response: { member: "n1", appliedIndex: 810, revision: 42, hash: "9f86d081884c7d65" } },
  addMember: {
    body: { id: "n4", peerUrl: "http://127.0.0.1:7504", clientUrl: "http://127.0.0.1:7404" },
    response: cluster,
  },
  promoteMember: { names: { id: "n4" }, response: cluster },
  removeMember: { names: { id: "n4" }, response: cluster },
  transferLeadership: { body: { to: "n2" }, response: { leader: "n2", term: 4 } },
  compactLog: { response: { index: 810 } },
  backup: { saveAs: "rollcall.backup", response: "" },
  live: { response: "ok" },
  ready: { response: "[+]leader ok" },
  readyAtRoot: { response: "[+]leader ok" },
  metrics: { response: 'rollcall_raft_has_leader{member="n1"} 1' },
  console: { headers: { accept: "text/html" }, response: "" },
  consoleFile: { response: "" },
  openapi: { response: "" },
  documentation: { response: "" },
  documentationStyle: { response: "" },
  explainError: { response: { code: "superseded", ...problemKinds.superseded } },
};
