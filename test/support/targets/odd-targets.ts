/**
 * Odd servers on loopback, each with a Consul check and the status that Consul gives it. The unit tests hold our probes
 * to these statuses, and `compatibility/consul/probes.test.ts` holds real Consul to them.
 */

import { once } from "node:events";
import { createServer as createHttpServer, type IncomingMessage, type RequestListener } from "node:http";
import {
  createSecureServer,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { onTestFinished } from "vitest";
import type { TlsCredentials } from "../../../src/base/lib/tls-credentials.ts";
import type { CheckStatus } from "../../../src/state/registry/checks.ts";

export async function listen(server: Server, host = "127.0.0.1"): Promise<number> {
  await once(server.listen(0, host), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts the servers, and resolves with the fields of a check. No prober trusts the certificate. */
type Start = (certificate: Pick<TlsCredentials, "cert" | "key">) => Promise<object>;

type Targets = Readonly<Record<string, readonly [CheckStatus, Start]>>;

function raw(respond: string | ((socket: Socket) => void), check: object = {}): Start {
  const server = () =>
    createServer((socket) =>
      socket
        .on("error", () => {})
        .once("data", () => (typeof respond === "string" ? socket.end(respond) : respond(socket))),
    );
  return async () => ({ HTTP: `http://127.0.0.1:${await listen(server())}/`, ...check });
}

const ok = "HTTP/1.1 200 OK\r\n";

const responses: Targets = {
  "a plain response": ["passing", raw(`${ok}Content-Length: 2\r\n\r\nok`)],
  "lines that end in LF": ["passing", raw("HTTP/1.1 200 OK\nContent-Type: text/plain\n\nok\n")],
  "HTTP/1.0 without a reason": ["passing", raw("HTTP/1.0 200\r\n\r\n")],
  "two spaces before the status": ["passing", raw("HTTP/1.1  200 OK\r\n\r\n")],
  "a length in characters": ["passing", raw(`${ok}Content-Length: 2\r\n\r\n正常`)],
  "a body shorter than its length": ["passing", raw(`${ok}Content-Length: 99\r\n\r\nok`)],
  "a body after 204": ["passing", raw("HTTP/1.1 204 No Content\r\n\r\nok")],
  "a body after HEAD": ["passing", raw(`${ok}Content-Length: 2\r\n\r\nok`, { Method: "HEAD" })],
  "a repeated length": ["passing", raw(`${ok}Content-Length: 2\r\nContent-Length: 2\r\n\r\nok`)],
  "a length beside chunks": [
    "passing",
    raw(`${ok}Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n`),
  ],
  "broken chunks": ["passing", raw(`${ok}Transfer-Encoding: chunked\r\n\r\nok\r\n`)],
  "a folded header": ["passing", raw(`${ok}X-Note: one\r\n two\r\n\r\n`)],
  "a space in a header's name": ["passing", raw(`${ok}X Note : one\r\n\r\n`)],
  "100 KB of headers": ["passing", raw(`${ok}X-Note: ${"a".repeat(100_000)}\r\n\r\n`)],
  "early hints": ["passing", raw(`HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${ok}\r\n`)],
  "a reset after the response": [
    "passing",
    raw((socket) => socket.write(`${ok}Content-Length: 9\r\n\r\nok`, () => socket.resetAndDestroy())),
  ],
  "a connection that stays open": [
    "passing",
    raw((socket) => socket.write(`${ok}Content-Length: 0\r\n\r\n`)),
  ],
  "429 with LF": ["warning", raw("HTTP/1.1 429 Slow Down\n\n")],
  "503 with LF": ["critical", raw("HTTP/1.1 503 Unavailable\n\n")],
  "503 after 100": ["critical", raw("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 503 Unavailable\r\n\r\n")],
  "headers that do not end": ["critical", raw(ok)],
  "a status of four digits": ["critical", raw("HTTP/1.1 2000 OK\r\n\r\n")],
  "a body without a status": ["critical", raw("ok\n\n")],
  "no response": ["critical", raw("")],
  "a redirect to nowhere": ["critical", raw("HTTP/1.1 302 Found\r\n\r\n")],
};

type Test = (request: IncomingMessage, body: string) => boolean;

/** Redirects `/STATUS/LOCATION`. Any other request gets 200 if it passes the test. */
function redirecting(passes: Test = () => true): RequestListener {
  return (request, response) =>
    void text(request).then((body) => {
      const [, status, location] = /^\/(3\d\d)\/(.*)/.exec(request.url ?? "") ?? [];
      if (location === undefined) response.writeHead(passes(request, body) ? 200 : 400).end();
      else response.writeHead(Number(status), { Location: decodeURIComponent(location) }).end();
    });
}

/** `to`: the scheme and the host of a second server, or "" for the same server. */
function redirect(status: number, to: string, check: object, passes?: Test): Start {
  return async (certificate) => {
    const [scheme, host] = to.split("://");
    const listener = redirecting(passes);
    const second = scheme === "https" ? createHttpsServer(certificate, listener) : createHttpServer(listener);
    const origin = to === "" ? "" : `${to}:${await listen(second, host)}`;
    const port = await listen(createHttpServer(listener));
    return { HTTP: `http://127.0.0.1:${port}/${status}/${encodeURIComponent(`${origin}/end`)}`, ...check };
  };
}

const [here, secure, elsewhere] = ["http://127.0.0.1", "https://127.0.0.1", "http://127.0.0.2"];
const skip = { TLSSkipVerify: true };
const header = (name: string) => ({ Header: { [name]: ["given"] } });
const has =
  (name: string): Test =>
  ({ headers }) =>
    headers[name] === "given";
const post = { Method: "POST", Body: "ping" };
const isPost: Test = ({ method }, body) => method === "POST" && body === "ping";

const redirects: Targets = {
  "to https, with TLSSkipVerify": ["passing", redirect(301, secure, skip)],
  "to https, without TLSSkipVerify": ["critical", redirect(301, secure, {})],
  "to https, with a header": [
    "passing",
    redirect(301, secure, { ...skip, ...header("X-Key") }, has("x-key")),
  ],
  "to a path, with a login": ["passing", redirect(302, "", header("Authorization"), has("authorization"))],
  "to a path, with Host": ["passing", redirect(302, "", header("Host"), has("host"))],
  "to a URL, which needs Host": ["critical", redirect(302, here, header("Host"), has("host"))],
  "303 after POST": [
    "passing",
    redirect(303, "", post, ({ method }, body) => method === "GET" && body === ""),
  ],
  "307 after POST": ["passing", redirect(307, "", post, isPost)],
  "308 after POST": ["passing", redirect(308, here, post, isPost)],
  "to a path in UTF-8": [
    "passing",
    async () => {
      const respond = (request: Buffer): string =>
        request.includes("GET /%C3%BC ") ? `${ok}\r\n` : "HTTP/1.1 302 Found\nlocation:/ü \n\n";
      const server = createServer((socket) =>
        socket.on("error", () => {}).once("data", (request: Buffer) => socket.end(respond(request))),
      );
      return { HTTP: `http://127.0.0.1:${await listen(server)}/` };
    },
  ],
};

/** These listen at 127.0.0.2. */
export const targetsOnSecondLoopback: Targets = {
  "to another host, with a header": ["passing", redirect(302, elsewhere, header("X-Key"), has("x-key"))],
  "to another host, which needs the login": [
    "critical",
    redirect(302, elsewhere, header("Authorization"), has("authorization")),
  ],
  "to another host, which needs the cookie": [
    "critical",
    redirect(302, elsewhere, header("Cookie"), has("cookie")),
  ],
};

/** Passes if the client has sent this name in SNI. */
function named(name: string | false, host: string, check: object = {}): Start {
  return async (certificate) => {
    const server = createHttpsServer(certificate, redirecting(hasName(name)));
    return { HTTP: `https://${host}:${await listen(server)}/`, ...skip, ...check };
  };
}

function hasName(name: string | false): Test {
  return ({ socket }) => (socket as TLSSocket).servername === name;
}

const names: Targets = {
  "SNI has the host": ["passing", named("localhost", "localhost")],
  "SNI has no address": ["passing", named(false, "127.0.0.1")],
  "SNI ignores the header Host": ["passing", named(false, "127.0.0.1", header("Host"))],
};

interface GrpcResponse {
  /** 1 is SERVING. Null for no message. */
  readonly status: number | null;
  /** `grpc-status`; null for no trailers. */
  readonly code: number | null;
}

function grpc(respond: (headers: IncomingHttpHeaders) => GrpcResponse, check: object = {}): Start {
  const handle = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void => {
    const { status, code } = respond(headers);
    const head = { ":status": 200, "content-type": "application/grpc" };
    stream.on("error", () => {}).on("wantTrailers", () => stream.sendTrailers({ "grpc-status": code! }));
    stream.resume().respond(head, { waitForTrailers: code !== null });
    stream.end(Buffer.from(status === null ? [] : [0, 0, 0, 0, 2, 8, status]));
  };
  return async (certificate) => {
    const server = "GRPCUseTLS" in check ? createSecureServer(certificate) : createHttp2Server();
    server.on("stream", handle);
    return { GRPC: `127.0.0.1:${await listen(server)}`, ...check };
  };
}

const withTls = { GRPCUseTLS: true, ...skip };
const servesAs = (authority: RegExp) => (headers: IncomingHttpHeaders) => ({
  status: authority.test(headers[":authority"] ?? "") ? 1 : 2,
  code: 0,
});

const grpcServers: Targets = {
  "gRPC with the address as authority": ["passing", grpc(servesAs(/^127\.0\.0\.1:\d+$/))],
  "gRPC with TLS": ["passing", grpc(servesAs(/^127\.0\.0\.1:\d+$/), withTls)],
  "gRPC with an unknown certificate": ["critical", grpc(servesAs(/./), { GRPCUseTLS: true })],
  NOT_SERVING: ["critical", grpc(() => ({ status: 2, code: 0 }))],
  "SERVING, and an error in the trailers": ["critical", grpc(() => ({ status: 1, code: 13 }))],
  "SERVING without trailers": ["critical", grpc(() => ({ status: 1, code: null }))],
  "trailers without a message": ["critical", grpc(() => ({ status: null, code: 0 }))],
};

export const oddTargets: Targets = { ...responses, ...redirects, ...names, ...grpcServers };

const shop = { TLSServerName: "shop.example" };

/** Consul 1.7 has no `TLSServerName`, and its Go drops a login at another port. These follow Go's and gRPC's sources. */
export const targetsOfNewerConsul: Targets = {
  "SNI has TLSServerName": ["passing", named("shop.example", "127.0.0.1", shop)],
  "SNI has no final dot": ["passing", named("shop.example", "127.0.0.1", { TLSServerName: "shop.example." })],
  "to https, with TLSServerName": [
    "passing",
    redirect(301, secure, { ...skip, ...shop }, hasName("shop.example")),
  ],
  "to another port, with a login": [
    "passing",
    redirect(302, here, header("Authorization"), has("authorization")),
  ],
  "gRPC with TLSServerName as authority": [
    "passing",
    grpc(servesAs(/^shop\.example$/), { ...withTls, ...shop }),
  ],
};
