/** What the process says about itself, whether or not a member runs in it yet. */

import { readinessInWords } from "../../../api/diagnosis/member.ts";
import { text } from "../../../serving/listeners/http/response.ts";
import { server, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import type { Exchange } from "../../../serving/listeners/http/exchange.ts";
import { policies } from "../../../serving/policy.ts";
import type { ServerState } from "../../../serving/listeners/http/server-state.ts";

const plain = ["text/plain"];

export const live: Endpoint = server({
  id: "live",
  policy: policies.probe,
  path: "/livez",
  summary:
    "Whether the process works. It says nothing about the cluster, because a restart would not help that. If the disk has a problem, the text names it.",
  responses: [{ status: 200, description: "The process works.", schema: null, mediaTypes: plain }],
  handle: ({ core }) => {
    const disk = core.checks().find(({ name }) => name === "disk");
    return text(200, disk === undefined || disk.detail === "" ? "ok\n" : `ok, but ${disk.detail}\n`);
  },
});

const readiness = {
  policy: policies.probe,
  responses: [
    { status: 200, description: "Ready.", schema: null, mediaTypes: plain },
    { status: 503, description: "Not ready. The lines with [-] say why.", schema: null, mediaTypes: plain },
  ],
  handle: (state: ServerState, _: unknown, { request }: Exchange) => {
    const isForReads = request.headers["rollcall-ready-for"] === "reads";
    const checks = state.core.readiness().filter(({ name }) => !isForReads || name !== "leader");
    return text(checks.every(({ ok }) => ok) ? 200 : 503, readinessInWords(checks));
  },
} as const;

export const ready: Endpoint = server({
  ...readiness,
  id: "ready",
  path: "/readyz",
  summary:
    "Whether this member should get requests: it has a leader, has caught up and can write. One line for each check. With the header `Rollcall-Ready-For: reads`, a member that has caught up once stays ready without a leader, unless it knows that another member is better off.",
});

export const readyAtRoot: Endpoint = server({
  ...readiness,
  id: "readyAtRoot",
  method: "OPTIONS",
  path: "/",
  summary: "The same as `GET /readyz`. HAProxy sends this unless its health check is configured.",
});
