/**
 * What a client must know beyond the list of endpoints. Every member serves it, at the top of /docs and in
 * the description of /openapi.json. Texts use backticks for code. Limits come from the constants that enforce
 * them.
 */

import { nameRule, serviceNameRule } from "../../../base/lib/names.ts";
import { registryLimits } from "../../../state/registry/limits.ts";
import { unknownStaleMs } from "../../../serving/member.ts";
import { priorities } from "../../../serving/policy.ts";
import { timeouts, defaultPresenceLimits, defaultWatchLimits } from "../../../serving/limits.ts";
import { bodySizes } from "../../../serving/listeners/http/body.ts";
import { problemKinds, statusOf } from "../../../serving/listeners/http/problem.ts";
import { loadsMax } from "../watch/loads.ts";

export interface GuideSection {
  readonly title: string;
  readonly points: readonly string[];
}

/** The headers of every response under /v1 (`response.ts`). */
export const responseHeaders = {
  "Rollcall-Member": { type: "string", description: "The id of the member that responds." },
  "Rollcall-Cluster": {
    type: "string",
    description: "The id of the cluster. Revisions of two clusters cannot be compared.",
  },
  "Rollcall-Leader": {
    type: "string",
    description: "The id of the leader, as far as this member knows. Empty if there is none.",
  },
  "Rollcall-Term": { type: "integer", description: "The Raft term of this member." },
  "Rollcall-Revision": {
    type: "integer",
    description:
      "The revision of the registry that this member has applied. After a write it includes the write.",
  },
  "Rollcall-Stale-Ms": {
    type: "integer",
    description: `The longest time, in milliseconds, that this member may be behind the cluster. ${unknownStaleMs} if it does not know.`,
  },
  "Rollcall-Request-Id": {
    type: "string",
    description: "The id of this request in the member's log. A client may choose it by sending this header.",
  },
} as const;

const kib = (bytes: number): string => `${bytes / 1024} KiB`;
const mib = (bytes: number): string => `${bytes / 1024 / 1024} MiB`;
const seconds = (ms: number): string => `${ms / 1_000} s`;

export const guide: readonly GuideSection[] = [
  {
    title: "Requests",
    points: [
      "Any member serves any request. If a member does not respond, or returns a `retryable` error, try another member.",
      "Bodies are JSON in UTF-8. Fields that end in `Ms` are milliseconds. Times are RFC 3339 in UTC.",
      `Names of services and ids of instances (${serviceNameRule}) are percent-encoded in a path: "team/pay" is team%2Fpay. Names of namespaces have ${nameRule}.`,
      "`/v1/services/...` is the token's default namespace, which is usually `default`. The same paths exist under `/v1/namespaces/{namespace}/services/...`.",
      "Unknown fields and parameters are refused. The error suggests the closest known name.",
      `A body may be up to ${kib(bodySizes.bytesMax)}, and up to ${mib(bodySizes.bulkBytesMax)} for \`/v1/batch\` and \`/v1/renewals\`. It may be nested up to ${bodySizes.depthMax} levels deep.`,
      "If the cluster has tokens, send `Authorization: Bearer TOKEN`, or the token as the password of Basic authentication.",
    ],
  },
  {
    title: "Response headers",
    points: [
      "Every response under `/v1` has these headers, errors included.",
      ...Object.entries(responseHeaders).map(([name, { description }]) => `\`${name}\`: ${description}`),
    ],
  },
  {
    title: "Revisions and incarnations",
    points: [
      "Every visible change of the registry raises its revision by one. Renewals do not. Revisions never go back, not even after a restore from a backup.",
      "An instance and a service have the revision of their own last change.",
      "A registration has an incarnation. When another process registers the same id, the incarnation changes, and requests with the old incarnation get `superseded`.",
      'Send `If-Match: "REVISION"` to change an instance only if it still has that revision, and `If-None-Match: *` to register only if the id is free.',
    ],
  },
  {
    title: "Leases",
    points: [
      `An instance expires if it is not renewed within its \`ttlMs\` (default ${registryLimits.ttlMsDefault}). The full time counts from when the client sent the last renewal that was acknowledged.`,
      "Renew `renewAfterMs` after the last response. Renewals that fail may be sent again at once, at another member.",
      "`not_registered`: register again. `superseded`: another process has the id, so stop.",
      "The same registration from the same `session` only renews: `changed` is false, and revision and incarnation stay.",
      "An overdue instance may stay listed for a while, after trouble of the cluster or when many fall silent together. It then has `held` and `suspect`, and its list says `protected`.",
    ],
  },
  {
    title: "Writes and retries",
    points: [
      "A write is acknowledged when a majority of the members has it on disk, and the member that responds has applied it.",
      `\`timeoutMs\` limits the whole write, including the wait for a leader (default ${timeouts.writeMsDefault}, at most ${timeouts.writeMsMax}).`,
      "The `outcome` of an error says what happened to a write. `not_applied`: it has not taken effect, and never will. `unknown`: it may have, or may still. `none`: the request was a read.",
      `Send a write with an \`Idempotency-Key\` of 1-${registryLimits.idempotencyKeyChars} characters to make it safe to repeat: a repeated request with the same key gets the first result again, from any member, for ${registryLimits.idempotencyMs / 60_000} minutes. The same key with another request is a \`conflict\`.`,
      "For keys and configurations, only a success is remembered: its repeat succeeds, and changes nothing. A refused request is decided again, and another request with the same key is a new write.",
      "Renewals, presence, changes to the cluster, logging in and out, and the import of keys ignore the key.",
      "An import that fails after it has written a part has the outcome `unknown`.",
    ],
  },
  {
    title: "Read consistency",
    points: [
      "By default a member reads services from its own state, even without a leader, so the response can be stale. `Rollcall-Stale-Ms` gives the bound.",
      "`consistency=linearizable`: the response includes every write that was acknowledged before the request. It needs a leader.",
      "Keys and configurations are read linearizably by default. For a stale read, give `consistency=local`, `minRevision` or `maxStaleMs`.",
      `\`minRevision=N\`: the response includes revision N. The member waits for it up to \`waitMs\` (default ${timeouts.waitMsDefault}), then the error is \`revision_not_reached\`.`,
      "`maxStaleMs=N`: the response is at most this stale, or the error is `too_stale`.",
      "With `order=id`, discovery has an `ETag`. Send it as `If-None-Match`, and the response is 304 while nothing has changed.",
    ],
  },
  {
    title: "Waiting for changes",
    points: [
      `\`GET /v1/services/{service}/instances?afterRevision=N&waitMs=M\` is a blocking query. It returns when the service's revision is greater than N, or after M milliseconds (at most ${timeouts.waitMsMax}) with the list as it is. Renewals and other services do not wake it.`,
      "`GET /v1/watch` is a stream of events, each with a `type` and a `revision`. As server-sent events, the revision is also the event's id.",
      "`snapshot`: all instances of the watched services. `put`: an instance is new or changed. `delete`: it is gone, with the `reason`. `service`: its protection or its settings have changed.",
      `\`sync\`: the current revision, and how far the member may be behind. It comes every ${seconds(defaultWatchLimits.syncEveryMs)}. \`goaway\`: the member stops or has too many clients, so connect to another one after \`reconnectInMs\`.`,
      `Renewals may carry the \`load\` of an instance, from 0 to 1. It raises no revision: watches that name their services get it as \`loads\` in the next \`sync\`, for services of up to ${loadsMax.ofService} instances, and up to ${loadsMax.ofWatch} loads in all.`,
      "Every change arrives exactly once, in order of revision.",
      "To resume at any member, send the last revision as `afterRevision` or `Last-Event-ID`. You get what you missed, or a `snapshot` if those events were compacted.",
      "Send a revision as `CLUSTER:REVISION`, with the id from `Rollcall-Cluster`, to be safe when a cluster is replaced: another cluster responds with a `snapshot`.",
      `A member that has not reached the revision waits for it for ${seconds(defaultWatchLimits.behindWaitMs)}, then the error is \`revision_not_reached\`, with status ${statusOf("revision_not_reached", true)}.`,
    ],
  },
  {
    title: "Presence",
    points: [
      "`POST /v1/presence` ties instances to a connection. The body is NDJSON and stays open: the first line names the instances with their incarnations, then send any line at least every 10 s. Empty lines are enough.",
      "While the connection is open, the member renews the instances. The client sends no renewals.",
      `When the connection breaks, or is silent for ${seconds(defaultPresenceLimits.silenceMsMax)}, the instances are \`suspect\` at once and expire after \`lingerMs\`, unless a new connection for them reaches any member.`,
      "The response is NDJSON too. `attached`: which instances were found. `alive`: the reply to each of your lines. `lost`: a registration is over, with the `code`. `goaway`: the member stops or has too many clients, so connect to another one.",
      "Many proxies buffer a streaming request body. Behind a proxy, send `renewedBy: client` in the first line, end the request, and send renewals yourself. The open response then shows that the client is alive. Silence does not end such a connection, so the instances of a frozen client stay until their leases expire. The Node client works this way.",
    ],
  },
  {
    title: "Overload",
    points: [
      `Under overload a member refuses requests with \`overloaded\`, lowest priority first. The priorities are, from the highest: ${priorities.map((priority) => `\`${priority}\``).join(", ")}. Each endpoint below names its own.`,
      "Wait for the time in `Retry-After`, or ask another member.",
      "Operators may set rate limits for each token and each address, separately for reads and writes. Responses then have the headers `RateLimit-Policy` and `RateLimit`. Beyond the limit, requests are refused with `rate_limited`. Renewals and deregistrations are never limited.",
    ],
  },
  {
    title: "Errors",
    points: [
      "Errors are `application/problem+json` (RFC 9457) with `type`, `title`, `status`, `code`, `detail`, `retryable`, `outcome` and `requestId`. Programs should look at `code`, and never at the words of `detail`.",
      "Some errors also have a `subcode`: `token_missing` or `login_ended` with `unauthenticated`, `too_many_wrong_tokens` with `rate_limited`, `no_endpoint` with `not_found`, `quota` with `storage_full`, and `idempotency_key_reused` with `conflict`.",
      "`errors` lists everything that is wrong with a request. `currentRevision` comes with `precondition_failed`. `retryAfterMs` and the header `Retry-After` say how long to wait.",
      ...Object.entries(problemKinds).map(
        ([code, { status, retryable, meaning }]) =>
          `\`${code}\` (${status}${retryable ? ", retryable" : ""}): ${meaning}`,
      ),
    ],
  },
];
