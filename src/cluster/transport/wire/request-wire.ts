/**
 * Requests between members and their responses as frames, and back. Each is an array of a kind and its fields.
 * Every `decode` and `read` function throws a DecodeError for bytes that make no sense.
 */

import { endingReasons } from "../../../base/lib/ending-reasons.ts";
import { decode, DecodeError, encode, type FieldReader } from "../../../base/lib/message-pack.ts";
import type { MembershipChange } from "../../raft/io.ts";
import { readResult, resultToArray } from "../../../state/machine/result-codec.ts";
import type {
  CredentialUse,
  Findings,
  MemberReport,
  PeerResponse,
  PeerRequest,
  PeerView,
  SeenClient,
  SeenListener,
  SeenPoller,
  ClientsReport,
  Weakness,
} from "../../replica/ports.ts";
import { knownStates, weaknessCauses } from "../../replica/ports.ts";
import { decodeFrames, encodeFrame } from "./frames.ts";

/** Released members send and expect these words. */
const healthToWire = { up: "well", unknown: "unsure", down: "troubled" } as const;
const healthFromWire = { well: "up", unsure: "unknown", troubled: "down" } as const;

/** The first version whose findings have a hash of the secrets in the token file. */
const secretsProtocol = 6;

/** The first version whose reports name the states of the member. A new state needs no further version. */
const conditionProtocol = 6;

export function encodeRequest(request: PeerRequest): Buffer {
  return encodeFrame(encode(requestToArray(request)));
}

/** `protocol`: the version that both members speak. */
export function encodeResponse(response: PeerResponse, protocol: number): Buffer {
  return encodeFrame(encode(responseToArray(response, protocol)));
}

export function decodeRequest(bytes: Buffer, frameBytesMax: number): PeerRequest {
  return decode(singleFrame(bytes, frameBytesMax), "request", readRequest);
}

export function decodeResponse(bytes: Buffer, frameBytesMax: number): PeerResponse {
  return decode(singleFrame(bytes, frameBytesMax), "reply", readResponse);
}

function singleFrame(bytes: Buffer, frameBytesMax: number): Buffer {
  const [body, ...more] = decodeFrames(bytes, frameBytesMax);
  if (body === undefined || more.length > 0) throw new DecodeError("expected exactly one frame");
  return body;
}

// ------------------------------------------------------------------ requests

export function requestToArray(request: PeerRequest): readonly unknown[] {
  return [request.kind, ...requestFields(request)];
}

function requestFields(request: PeerRequest): readonly unknown[] {
  switch (request.kind) {
    case "propose":
      return [request.term, request.budgetMs, request.payload];
    case "withdraw":
      return [request.term, request.sender, request.number];
    case "changeMembership":
      return [request.budgetMs, changeFields(request.change)];
    case "transfer":
      return [request.to];
    case "clusterStatus":
      return [];
    case "awaitWatches":
      return [request.revision, request.budgetMs];
    case "clients":
      return request.query === null ? [] : [request.query.namespace, request.query.service];
    case "listeners":
      return [request.query.by, request.query.value];
    case "findings":
      return [request.probes];
    case "report":
      return [reportFields(request.report)];
  }
}

export function readRequest(fields: FieldReader): PeerRequest {
  const kind = fields.text() as PeerRequest["kind"];
  switch (kind) {
    case "propose":
      return { kind, term: fields.integer(0), budgetMs: fields.number(0), payload: fields.bytes() };
    case "withdraw":
      return { kind, term: fields.integer(0), sender: fields.text(), number: fields.integer(1) };
    case "changeMembership":
      return { kind, budgetMs: fields.number(0), change: fields.nested("membership change", readChange) };
    case "transfer":
      return { kind, to: fields.textOrNull() };
    case "clusterStatus":
      return { kind };
    case "awaitWatches":
      return { kind, revision: fields.integer(0), budgetMs: fields.number(0) };
    case "clients":
      return { kind, query: fields.hasMore() ? { namespace: fields.text(), service: fields.text() } : null };
    case "listeners":
      return { kind, query: { by: fields.oneOf(["subject", "address"]), value: fields.text() } };
    case "findings":
      return { kind, probes: fields.boolean() };
    case "report":
      return { kind, report: fields.nested("report", readReport) };
    default:
      return fields.refuse(`a request of kind ${JSON.stringify(kind)} is unknown here`);
  }
}

function changeFields(change: MembershipChange): readonly unknown[] {
  const { kind, id } = change;
  if (kind === "promote" || kind === "remove") return [kind, id];
  return [kind, id, change.incarnation, change.peerUrl, change.clientUrl];
}

function readChange(fields: FieldReader): MembershipChange {
  const kind = fields.oneOf(["promote", "remove", "addLearner", "readdress"]);
  const id = fields.text();
  if (kind === "promote" || kind === "remove") return { kind, id };
  return { kind, id, incarnation: fields.text(), peerUrl: fields.text(), clientUrl: fields.text() };
}

// ------------------------------------------------------------------ responses

export function responseToArray(response: PeerResponse, protocol: number): readonly unknown[] {
  return [response.kind, ...responseFields(response, protocol)];
}

function responseFields(response: PeerResponse, protocol: number): readonly unknown[] {
  switch (response.kind) {
    case "committed":
      return [response.term, response.index, response.results.map(resultToArray)];
    case "rejected":
      return [response.reason, response.leader, ...(response.silent === undefined ? [] : [response.silent])];
    case "unknown":
      return [];
    case "done":
      return [response.index];
    case "clusterStatus": {
      const { members, weaknesses } = response;
      const views = members.map(viewFields);
      return weaknesses !== undefined ? [views, weaknesses.map(weaknessFields)] : [views];
    }
    case "watches":
      return [response.reached];
    case "clients":
      return clientsFields(response);
    case "listeners":
      return [response.listeners?.map(listenerFields) ?? null];
    case "findings":
      return findingsFields(response, protocol);
    case "report":
      return [
        reportFields(response.report, protocol >= conditionProtocol ? response.report.condition : undefined),
      ];
  }
}

export function readResponse(fields: FieldReader): PeerResponse {
  const kind = fields.text() as PeerResponse["kind"];
  switch (kind) {
    case "committed": {
      const [term, index] = [fields.integer(0), fields.integer(0)];
      return {
        kind,
        term,
        index,
        results: fields.list("results", (item) => item.nested("result", readResult)),
      };
    }
    case "rejected":
      return {
        kind,
        reason: fields.oneOf(rejectReasons),
        leader: fields.textOrNull(),
        ...(fields.hasMore() ? { silent: fields.list("silent members", (item) => item.text()) } : {}),
      };
    case "unknown":
      return { kind };
    case "done":
      return { kind, index: fields.integer(0) };
    case "clusterStatus":
      return {
        kind,
        members: fields.list("members", (item) => item.nested("member", readView)),
        ...(fields.hasMore() && { weaknesses: readWeaknesses(fields) }),
      };
    case "watches":
      return { kind, reached: fields.boolean() };
    case "clients":
      return { kind, ...readClients(fields) };
    case "listeners":
      return {
        kind,
        listeners: fields.listOrNull("listeners", (item) => item.nested("listener", readListener)),
      };
    case "findings":
      return { kind, ...readFindings(fields) };
    case "report":
      return { kind, report: fields.nested("report", readReport) };
    default:
      return fields.refuse(`a reply of kind ${JSON.stringify(kind)} is unknown here`);
  }
}

type PeerRejectReason = (PeerResponse & { kind: "rejected" })["reason"];

/** Complete by type: a reason without a line here does not compile. */
const rejectReasons = Object.keys({
  notLeader: true,
  termChanged: true,
  transferring: true,
  overloaded: true,
  notReady: true,
  changeInProgress: true,
  notCaughtUp: true,
  noQuorumAnswers: true,
  invalidChange: true,
  stopped: true,
  expired: true,
  malformed: true,
} satisfies Record<PeerRejectReason, true>) as PeerRejectReason[];

function clientsFields({ clients, security, pollers, credentials }: ClientsReport): readonly unknown[] {
  const listed = clients.map((client) => {
    const { protocol, address, token, idleMs, isSubscribed, isByName, isEncrypted, isNodeClient } = client;
    const fields = [protocol, address, token, idleMs, isSubscribed, isByName];
    if (security === null || isEncrypted === null) return fields;
    return isNodeClient === true ? [...fields, isEncrypted, true] : [...fields, isEncrypted];
  });
  if (security === null) return [listed];
  const fields = [listed, security.completeMs, security.tlsOptional, security.hasTokens];
  if (credentials !== undefined)
    return [...fields, [], credentials.uses.map(useFields), credentials.hasOverlap];
  return pollers === undefined ? fields : [...fields, pollers.map(pollerFields)];
}

function useFields(use: CredentialUse): readonly unknown[] {
  const { protocol, address, token, idleMs, ageMs, isConnected, ending } = use;
  return [
    protocol,
    address,
    token,
    idleMs,
    ageMs,
    isConnected,
    ending?.reason ?? null,
    ending?.endsAtMs ?? null,
  ];
}

function readUse(fields: FieldReader): CredentialUse {
  const use = {
    protocol: fields.text(),
    address: fields.text(),
    token: fields.text(),
    idleMs: fields.number(0),
    ageMs: fields.number(0),
    isConnected: fields.boolean(),
  };
  const [given, endsAtMs] = [fields.textOrNull(), fields.integerOrNull()];
  const reason = endingReasons.find((one) => one === given);
  return { ...use, ending: reason === undefined ? null : { reason, endsAtMs } };
}

function pollerFields(poller: SeenPoller): readonly unknown[] {
  const { protocol, address, token, idleMs, isByName, isTool, revision, gapMs, isRegular, isWatching } =
    poller;
  return [protocol, address, token, idleMs, isByName, isTool, revision, gapMs, isRegular, isWatching];
}

function readPoller(fields: FieldReader): SeenPoller {
  return {
    protocol: fields.text(),
    address: fields.text(),
    token: fields.textOrNull(),
    idleMs: fields.number(0),
    isByName: fields.boolean(),
    isTool: fields.boolean(),
    revision: fields.integerOrNull(),
    gapMs: fields.numberOrNull(0),
    isRegular: fields.boolean(),
    isWatching: fields.boolean(),
  };
}

function readClients(fields: FieldReader): ClientsReport {
  const clients = fields.list("clients", (item) => item.nested("client", readClient));
  if (!fields.hasMore()) return { clients, security: null };
  const completeMs = fields.number(0);
  const tlsOptional = fields.list("protocols", (item) => item.text());
  const security = { completeMs, tlsOptional, hasTokens: fields.boolean() };
  if (!fields.hasMore()) return { clients, security };
  const pollers = fields.list("pollers", (item) => item.nested("poller", readPoller));
  if (!fields.hasMore()) return { clients, security, pollers };
  const uses = fields.list("uses", (item) => item.nested("use", readUse));
  return { clients, security, credentials: { uses, hasOverlap: fields.boolean() } };
}

function readClient(fields: FieldReader): SeenClient {
  return {
    protocol: fields.text(),
    address: fields.text(),
    token: fields.textOrNull(),
    idleMs: fields.number(0),
    isSubscribed: fields.boolean(),
    isByName: fields.boolean(),
    isEncrypted: fields.hasMore() ? fields.boolean() : null,
    ...(fields.hasMore() && fields.boolean() && { isNodeClient: true }),
  };
}

function listenerFields(listener: SeenListener): readonly unknown[] {
  const { subject, address, token, application, client, md5, idleMs } = listener;
  return [subject, address, token, application, client, md5, idleMs];
}

function readListener(fields: FieldReader): SeenListener {
  return {
    subject: fields.text(),
    address: fields.text(),
    token: fields.textOrNull(),
    application: fields.text(),
    client: fields.text(),
    md5: fields.text(),
    idleMs: fields.number(0),
  };
}

function viewFields(view: PeerView): readonly unknown[] {
  return [
    view.id,
    view.reachable,
    view.lastContactMs,
    view.matchIndex,
    view.appliedIndex,
    view.recovering,
    view.version,
  ];
}

function readView(fields: FieldReader): PeerView {
  return {
    id: fields.text(),
    reachable: fields.boolean(),
    lastContactMs: fields.numberOrNull(0),
    matchIndex: fields.integer(0),
    appliedIndex: fields.integer(0),
    recovering: fields.boolean(),
    version: fields.textOrNull(),
  };
}

function weaknessFields({ member, peer, cause, detail }: Weakness): readonly unknown[] {
  return [member, peer, cause, detail];
}

function readWeaknesses(fields: FieldReader): readonly Weakness[] {
  return fields.list("weaknesses", (item) =>
    item.nested("weakness", (weakness) => ({
      member: weakness.text(),
      peer: weakness.textOrNull(),
      cause: weakness.oneOf(weaknessCauses),
      detail: weakness.text(),
    })),
  );
}

function findingsFields({ checks, weaknesses, setup }: Findings, protocol: number): readonly unknown[] {
  const file = setup?.tokenFile;
  const secrets = file?.secretsHash === undefined || protocol < secretsProtocol ? [] : [file.secretsHash];
  return [
    checks.map(({ name, ok, detail, code, member }) => [name, ok, detail, code ?? null, member ?? null]),
    weaknesses.map(weaknessFields),
    setup === undefined
      ? null
      : [setup.tokens, file === undefined ? null : [file.tokens, file.hash, ...secrets], setup.gateways],
  ];
}

function readFindings(fields: FieldReader): Findings {
  return {
    checks: fields.list("checks", (item) => item.nested("check", readCheck)),
    weaknesses: readWeaknesses(fields),
    setup: fields.nestedOrNull("setup", readSetup) ?? undefined,
  };
}

type Check = Findings["checks"][number];

function readCheck(fields: FieldReader): Check {
  const check = { name: fields.text(), ok: fields.boolean(), detail: fields.text() };
  // The code is only passed on, so it may be one of a later release.
  const [code, member] = [fields.textOrNull() as NonNullable<Check["code"]> | null, fields.textOrNull()];
  return { ...check, ...(code !== null && { code }), ...(member !== null && { member }) };
}

function readSetup(fields: FieldReader): Findings["setup"] {
  return {
    tokens: fields.boolean(),
    tokenFile:
      fields.nestedOrNull("token file", (file) => ({
        tokens: file.integer(0),
        hash: file.text(),
        ...(file.hasMore() && { secretsHash: file.text() }),
      })) ?? undefined,
    gateways: fields.list("gateways", (item) => item.text()),
  };
}

function reportFields(report: MemberReport, condition?: readonly string[]): readonly unknown[] {
  const { writeMs, isSpaceShort, lagMs, checkpoints, memory, serving, peerTls } = report;
  const { health, unreached, weaknesses } = report;
  const fields = [writeMs, isSpaceShort, lagMs, checkpoints.map(({ index, hash }) => [index, hash])];
  const backlog = serving?.hasBacklog === undefined ? [] : [serving.hasBacklog];
  const optional = [
    memory === undefined ? null : [memory.kind, memory.usedBytes, memory.limitBytes, memory.stateBytes],
    serving === undefined ? null : [serving.isReady, serving.uptimeMs, serving.subscriptions, ...backlog],
    peerTls === undefined ? null : [peerTls.mode, peerTls.reached],
    health === undefined ? null : [healthToWire[health]],
    unreached === undefined ? null : [unreached],
    weaknesses === undefined ? null : [weaknesses.map(weaknessFields)],
  ];
  return [...fields, ...optional, ...(condition === undefined ? [] : [[condition]])];
}

function readReport(fields: FieldReader): MemberReport {
  const optional = <Part>(what: string, read: (part: FieldReader) => Part): Part | undefined =>
    fields.hasMore() ? (fields.nestedOrNull(what, read) ?? undefined) : undefined;
  return {
    writeMs: fields.numberOrNull(0),
    isSpaceShort: fields.boolean(),
    lagMs: fields.numberOrNull(0),
    checkpoints: fields.list("checkpoints", (item) =>
      item.nested("checkpoint", (checkpoint) => ({ index: checkpoint.integer(0), hash: checkpoint.text() })),
    ),
    memory: optional("memory", (memory) => ({
      kind: memory.oneOf(["heap", "container"]),
      usedBytes: memory.integer(0),
      limitBytes: memory.integer(1),
      stateBytes: memory.integer(0),
    })),
    serving: optional("serving", (serving) => ({
      isReady: serving.boolean(),
      uptimeMs: serving.number(0),
      subscriptions: serving.integer(0),
      ...(serving.hasMore() && { hasBacklog: serving.boolean() }),
    })),
    peerTls: optional("TLS", (tls) => ({
      mode: tls.oneOf(["plain", "both", "tls"]),
      reached: tls.list("members", (item) => item.text()),
    })),
    health: optional("standing", (health) => healthFromWire[health.oneOf(Object.values(healthToWire))]),
    unreached: optional("unreached", (unreached) => unreached.list("members", (item) => item.text())),
    weaknesses: optional("weaknesses", readWeaknesses),
    condition: optional("condition", (part) => knownStates(part.list("states", (item) => item.text()))),
  };
}
