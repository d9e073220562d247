// The least that gRPC costs in Node: a server on `node:http2` that sends fixed bytes to etcd and Nacos clients.
// Benchmarks run it in place of a member: node bare-grpc.ts PORT

import { createServer } from "node:http2";
import { useMemberSettings } from "../../../src/cli/startup/member-process.ts";
import * as etcd from "../../../src/protocols/etcd/messages.ts";
import { releaseEndedCalls } from "../../../src/serving/listeners/grpc/ended-calls.ts";
import { Responder, type Encoded } from "../../../src/serving/listeners/grpc/framing.ts";
import { successOf } from "../../../src/protocols/nacos/grpc/payload.ts";

useMemberSettings();

const header = { clusterId: 1n << 60n, memberId: 1n << 60n, revision: 12, raftTerm: 1 };
const lease = { header, id: 1n << 60n, ttl: 3_600 };
/** As large as those that same-client stores. */
const kvs = Array.from({ length: 10 }, (_, i) => ({
  key: Buffer.from(`/services/listed/i${i}`),
  value: Buffer.alloc(90, "x"),
  createRevision: i + 2,
  modRevision: i + 2,
  version: 1,
}));

const responses = new Map<string, Encoded>([
  ["/etcdserverpb.KV/Range", etcd.rangeResponse.encode({ header, kvs, count: kvs.length })],
  ["/etcdserverpb.KV/Put", etcd.putResponse.encode({ header })],
  ["/etcdserverpb.Lease/LeaseGrant", etcd.leaseGrantResponse.encode(lease)],
  ["/etcdserverpb.Lease/LeaseKeepAlive", etcd.leaseKeepAliveResponse.encode(lease)],
  ["/Request/request", successOf("HealthCheckResponse").message],
]);

createServer({ streamResetBurst: 1_000_000, streamResetRate: 1_000_000 })
  .on("session", releaseEndedCalls)
  .on("stream", (stream, headers) => {
    const response = responses.get(headers[":path"] ?? "");
    const responder = new Responder(stream);
    stream.on("error", () => {});
    stream.on("data", () => response !== undefined && responder.send(response));
    stream.on("end", () => responder.end(null));
  })
  .listen({ host: "127.0.0.1", port: Number(process.argv[2]), backlog: 1_024 }, () =>
    console.log("listening"),
  );
