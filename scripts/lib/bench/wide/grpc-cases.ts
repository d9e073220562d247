// A request for every gRPC method of etcd, every request type of Nacos, and every resource type of xDS.

import { once } from "node:events";
import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from "node:http2";
import { methods } from "../../../../src/protocols/etcd/methods.ts";
import { MessageReader } from "../../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "../../../../test/support/clients/grpc-frame.ts";
import { configurationRequests } from "../../../../src/protocols/nacos/grpc/configuration-requests.ts";
import { namingRequests } from "../../../../src/protocols/nacos/grpc/naming-requests.ts";
import { payload, typeOf } from "../../../../src/protocols/nacos/grpc/payload.ts";
import { discoveryRequest } from "../../../../src/protocols/xds/messages.ts";
import { typeUrls } from "../../../../src/protocols/xds/resources.ts";
import { streamPath } from "../../../../src/protocols/xds/server.ts";
import type { Case, Ports } from "./case.ts";
import { send } from "./http-cases.ts";
import { largeLease, service } from "./shapes.ts";

export function grpcCases(ports: Ports): Case[] {
  return [...etcdCases(ports.etcd), ...nacosCases(ports.nacosGrpc), ...xdsCases(ports.xds)];
}

function open(session: ClientHttp2Session, path: string, message: Uint8Array) {
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
  stream.on("error", () => {}).write(withPrefix(message));
  return stream;
}

/** Resolves with the first response. */
async function call(
  session: ClientHttp2Session,
  path: string,
  message: Uint8Array,
  isUnary: boolean,
): Promise<Uint8Array> {
  const stream = open(session, path, message);
  if (isUnary) stream.end();
  let ending: IncomingHttpHeaders = {};
  stream.on("response", (headers) => (ending = headers)).on("trailers", (trailers) => (ending = trailers));
  for await (const response of new MessageReader(stream, Infinity, (bytes) => bytes)) return response;
  throw new Error(decodeURI(String(ending["grpc-message"])));
}

async function withSession(
  port: number,
  work: (session: ClientHttp2Session) => Promise<Uint8Array>,
): Promise<number> {
  const session = connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 1_000 }).on("error", () => {});
  session.setTimeout(120_000, () => session.destroy());
  try {
    return (await work(session)).length;
  } finally {
    session.destroy();
  }
}

const bytes = (text: string): Buffer => Buffer.from(text);
const below = (prefix: string) => ({ key: bytes(`${prefix}/`), rangeEnd: bytes(`${prefix}0`) });

function etcdCases(port: number): Case[] {
  const one = { key: bytes("probe"), name: bytes("leased"), id: largeLease, keys: true };
  const ofLock = { name: bytes("lock"), lease: largeLease };
  const leader = { ...ofLock, key: bytes("proclaimed"), rev: 0 };
  const latest = { revision: 0 };
  const prepare = async (): Promise<void> => {
    const body = JSON.stringify({ key: btoa("proclaimed") });
    const response = await fetch(`http://127.0.0.1:${port}/v3/kv/deleterange`, { method: "POST", body });
    latest.revision = Number(((await response.json()) as { header: { revision: string } }).header.revision);
  };
  const variants: Readonly<Record<string, Readonly<Record<string, object>>>> = {
    Range: { "": below("all"), sorted: { ...below("all"), sortOrder: 2, sortTarget: 3, limit: 1 } },
    DeleteRange: { "": below("all") },
    Txn: { "": { compare: [{ ...below("all"), result: 1 }], success: [{ range: below("all") }] } },
    Compact: { "": latest },
    Watch: { "": { create: below("all") } },
    LeaseGrant: { "": { ttl: 600 } },
    Lock: { "": ofLock },
    Campaign: { "": ofLock },
    // The key does not exist, and so has the revision 0.
    Proclaim: { "": { leader } },
    Resign: { "": { leader } },
  };
  const inJson = { key: btoa("all/"), range_end: btoa("all0") };
  const cases = [...methods].flatMap(([path, method]) =>
    Object.entries(variants[path.split("/").at(-1)!] ?? { "": one }).map(([label, fields]): Case => ({
      name: `etcd ${path} ${label}`.trim(),
      kind: /Revoke|Delete|Compact/.test(path)
        ? "removal"
        : method.policy.right === "read"
          ? "read"
          : "write",
      prepare,
      run: () =>
        withSession(port, (session) =>
          call(session, path, method.request.encode(fields), method.kind === "unary"),
        ),
    })),
  );
  const run = (): Promise<number> => send(port, "POST", "/v3/kv/range", { body: inJson });
  return [...cases, { name: "etcd POST /v3/kv/range", kind: "read", run }];
}

function nacosCases(port: number): Case[] {
  const instance = { ip: "127.9.9.8", port: 1 };
  const named = { dataId: "probe", group: "all" };
  const common = {
    serviceName: service,
    type: "registerInstance",
    instance,
    subscribe: true,
    pageNo: 1,
    pageSize: 100_000,
    ...named,
    content: "1",
  };
  const more: Readonly<Record<string, object>> = {
    BatchInstanceRequest: {
      type: "batchRegisterInstance",
      instances: Array.from({ length: 1_000 }, (_, i) => ({ ...instance, port: 1 + i })),
    },
    ConfigBatchListenRequest: { listen: true, configListenContexts: [named] },
  };
  const encoded = (type: string, fields: object): Uint8Array =>
    payload.encode({ metadata: { type, headers: [] }, body: { value: bytes(JSON.stringify(fields)) } });
  return [...namingRequests, ...configurationRequests].map(([type, { policy }]) => ({
    name: `nacos ${type}`,
    kind: policy.right === "read" ? "read" : "write",
    run: () =>
      withSession(port, async (session) => {
        await once(session, "connect");
        open(session, "/BiRequestStream/requestBiStream", encoded("ConnectionSetupRequest", {})).resume();
        const response = await call(
          session,
          "/Request/request",
          encoded(type, { ...common, ...more[type] }),
          true,
        );
        const said = payload.decode(response);
        if (typeOf(said) === "ErrorResponse") throw new Error(Buffer.from(said.body!.value).toString());
        return response;
      }),
  }));
}

function xdsCases(port: number): Case[] {
  return Object.entries(typeUrls).map(([type, typeUrl]) => {
    // Envoy asks for all clusters.
    const resourceNames = type === "cluster" ? [] : [service];
    const request = discoveryRequest.encode({ node: { id: "bench" }, typeUrl, resourceNames });
    const run = (): Promise<number> =>
      withSession(port, (session) => call(session, streamPath, request, false));
    return { name: `xds ${type}`, kind: "read", run };
  });
}
