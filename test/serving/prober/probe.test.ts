/** Probes against servers on the loopback interface. */

import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { createServer } from "node:net";
import { text } from "node:stream/consumers";
import { getCACertificates, setDefaultCACertificates, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { CheckNetworks } from "../../../src/base/net/check-networks.ts";
import { Prober } from "../../../src/serving/prober/probe.ts";
import { checkSchema } from "../../../src/protocols/consul/translation/definition-schemas.ts";
import { checkOf } from "../../../src/protocols/consul/translation/check-definitions.ts";
import type { ProbeCheck } from "../../../src/state/registry/checks.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { httpCheck, tcpCheck } from "../../support/values/checks.ts";
import { freePortRun } from "../../support/machine/free-ports.ts";
import { needsSecondLoopback } from "../../support/needs.ts";
import {
  listen,
  oddTargets,
  targetsOfNewerConsul,
  targetsOnSecondLoopback,
} from "../../support/targets/odd-targets.ts";

async function closedPort(): Promise<number> {
  return freePortRun([0]);
}

/** As in "passing: HTTP 200 OK". */
async function probe(check: ProbeCheck, port: number, networks: string[] = []): Promise<string> {
  const prober = new Prober("n1", new CheckNetworks(networks));
  const patient = check.timeoutMs === tcpCheck().timeoutMs ? { ...check, timeoutMs: 60_000 } : check;
  const { outcome, output } = await prober.probe(patient, { host: "127.0.0.1", port });
  return `${outcome}: ${output}`;
}

function grpcCheck(service: string): ProbeCheck {
  return { ...tcpCheck(), kind: "grpc", service };
}

/** Responds with the status in the path, and redirects to the rest of the path. */
const byPath: RequestListener = ({ url = "" }, response) => {
  response.writeHead(Number(url.slice(1, 4)), { Location: url.slice(5) || "/200" }).end("secret");
};

async function expectStatuses(targets: typeof oddTargets): Promise<void> {
  const certificate = certificatesFor("target").of("target");
  for (const [name, [status, start]] of Object.entries(targets)) {
    const { definition } = checkOf(
      checkSchema.parse(await start(certificate)),
      { id: "c", name },
      "127.0.0.1",
    );
    expect.soft(await probe(definition as ProbeCheck, 0), name).toMatch(new RegExp(`^${status}: `));
  }
}

test("odd targets get the status that Consul gives them", async () => {
  await expectStatuses({ ...oddTargets, ...targetsOfNewerConsul });
});

test("redirects to another host get the status that Consul gives them", async (context) => {
  await needsSecondLoopback(context);
  await expectStatuses(targetsOnSecondLoopback);
});

test("headers without an end are cut off, and the output says what is wrong", async () => {
  const endless = `HTTP/1.1 200 OK\r\n${"X-Note: more\r\n".repeat(30_000)}`;
  const port = await listen(
    createServer((socket) =>
      socket
        .resume()
        .on("error", () => {})
        .write(endless),
    ),
  );
  expect(await probe(httpCheck(), port)).toBe(
    "critical: the response is not HTTP, or its headers do not end",
  );
});

test("a line break in the method or a header fails the check before it connects", async () => {
  const port = await closedPort();
  const odd = "x\r\nX-Other: 1";
  for (const change of [{ method: odd }, { headers: [[odd, "1"]] }, { headers: [["X", odd]] }] as const)
    expect(await probe(httpCheck(change), port)).toMatch(/^critical: request failed \(ERR_INVALID_/);
});

test("a certificate must be valid for the server name, which may be an address", async (context) => {
  await needsSecondLoopback(context);
  const certificate = certificatesFor("n1").of("n1");
  const trusted = getCACertificates("default");
  onTestFinished(() => setDefaultCACertificates(trusted));
  setDefaultCACertificates([certificate.ca]);
  const port = await listen(createHttpsServer(certificate, byPath), "127.0.0.2");
  const as = (serverName: string | null): Promise<string> =>
    probe(httpCheck({ host: "127.0.0.2", path: "/200", tls: { verify: true, serverName } }), port);
  for (const name of ["n1", "n1.", "127.0.0.1"]) expect(await as(name), name).toBe("passing: HTTP 200 OK");
  for (const name of ["n2", null]) expect(await as(name)).toMatch(/^critical: certificate rejected/);
});

test("a TCP check passes when the server resets the connections that it accepts", async () => {
  const port = await listen(createServer((socket) => socket.resetAndDestroy()));
  expect(await probe(tcpCheck(), port)).toBe("passing: connection accepted");
});

test("a TCP check passes when the port accepts connections, also by name", async () => {
  const port = await listen(createServer());
  expect(await probe(tcpCheck(), port)).toBe("passing: connection accepted");
  expect(await probe(tcpCheck({ host: "localhost" }), port)).toBe("passing: connection accepted");
});

test("a refused connection is an explicit failure for every kind", async () => {
  const port = await closedPort();
  for (const check of [tcpCheck(), tcpCheck({ host: "localhost" }), httpCheck(), grpcCheck("")])
    expect(await probe(check, port)).toBe("critical: connection refused");
});

test("a connection that is closed without a response counts as reset, so that other voters confirm it", async () => {
  const port = await listen(
    createServer((socket) =>
      socket
        .on("error", () => {})
        .resume()
        .end(),
    ),
  );
  for (const check of [httpCheck(), grpcCheck("")])
    expect(await probe(check, port)).toBe("critical: connection reset");
});

test("an HTTP check passes with 2xx, warns with 429, and never shows the body", async () => {
  const port = await listen(createHttpServer(byPath));
  const results = await Promise.all(["/204", "/429", "/503"].map((path) => probe(httpCheck({ path }), port)));
  expect(results).toEqual([
    "passing: HTTP 204 No Content",
    "warning: HTTP 429 Too Many Requests",
    "critical: HTTP 503 Service Unavailable",
  ]);
});

test("an HTTP check sends its method, body and headers, Host among them", async () => {
  const seen: unknown[] = [];
  const server = createHttpServer((request, response) => {
    void text(request).then((body) => response.end(String(seen.push(request.method, request.headers, body))));
  });
  const headers = [
    ["Host", "shop.example"],
    ["X-Key", "1"],
    ["X-Key", "2"],
    ["Content-Length", "1"],
  ] as const;
  await probe(httpCheck({ method: "POST", body: "ping", headers }), await listen(server));
  const expected = { host: "shop.example", "x-key": "1, 2", "user-agent": "Rollcall Health Check (n1)" };
  expect(seen).toMatchObject(["POST", expected, "ping"]);
});

test("redirects are followed only if the check says so, and not for ever", async () => {
  const port = await listen(createHttpServer(byPath));
  expect(await probe(httpCheck({ path: "/302" }), port)).toBe("critical: HTTP 302 Found");
  expect(await probe(httpCheck({ path: "/302", followsRedirects: true }), port)).toBe("passing: HTTP 200 OK");
  const endless = httpCheck({ path: "/302/".repeat(12), followsRedirects: true });
  expect(await probe(endless, port)).toBe("critical: too many redirects");
});

test("a redirect to another host gets no login, and only if its address may be probed", async (context) => {
  await needsSecondLoopback(context);
  const keys: unknown[] = [];
  const other = createHttpServer(({ headers }, response) =>
    response.end(String(keys.push(headers.authorization))),
  );
  const path = `/302/http://127.0.0.2:${await listen(other, "127.0.0.2")}/`;
  const check = httpCheck({ path, followsRedirects: true, headers: [["Authorization", "secret"]] });
  const port = await listen(createHttpServer(byPath));
  expect(await probe(check, port, ["127.0.0.1/32"])).toMatch(/^silent: .*--check-networks/);
  expect(keys).toEqual([]);
  expect(await probe(check, port)).toBe("passing: HTTP 200 OK");
  expect(keys).toEqual([undefined]);
});

test("the networks apply to the address that a name resolves to", async () => {
  let connections = 0;
  const port = await listen(createServer(() => (connections += 1)));
  expect(await probe(tcpCheck({ host: "localhost" }), port, ["127.0.0.2/32"])).toMatch(/--check-networks/);
  expect(connections).toBe(0);
});

test("a server that accepts a connection and says nothing is silent", async () => {
  const port = await listen(createServer((socket) => socket.resume().on("error", () => {})));
  const tls = { verify: false, serverName: null };
  for (const check of [httpCheck(), grpcCheck(""), tcpCheck({ tls })])
    expect(await probe({ ...check, timeoutMs: 50 }, port)).toBe("silent: no response within 50 ms");
});

test.for([4, 1_000_000])(
  "a body that never ends after %i bytes does not hold up the result",
  async (bytes) => {
    const port = await listen(createHttpServer((_, response) => response.write(Buffer.alloc(bytes))));
    expect(await probe(httpCheck(), port)).toBe("passing: HTTP 200 OK");
  },
);

test("a check with TLS needs a handshake, and a valid certificate unless it says otherwise", async () => {
  const names: unknown[] = [];
  const secure = createHttpsServer(certificatesFor("n1").of("n1"), ({ socket }, response) =>
    response.end(String(names.push((socket as TLSSocket).servername))),
  );
  const [port, plain] = [await listen(secure), await listen(createHttpServer(byPath))];
  const tls = { verify: false, serverName: "db.example" };
  expect(await probe(httpCheck({ tls }), port)).toBe("passing: HTTP 200 OK");
  expect(names).toEqual(["db.example"]);
  expect(await probe(tcpCheck({ tls }), port)).toBe("passing: connection accepted");
  expect(await probe(tcpCheck({ tls }), plain)).toMatch(/^critical: /);
  expect(await probe(httpCheck({ tls: { ...tls, verify: true } }), port)).toMatch(
    /^critical: certificate rejected/,
  );
});

test("a gRPC check passes when the health service says SERVING", async () => {
  const long = "web".repeat(100);
  const server = createHttp2Server().on("sessionError", () => {});
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream
      .on("error", () => {})
      .on("data", (frame: Buffer) => {
        const head = { ":status": 200, "content-type": "application/grpc" };
        if (frame.includes("unknown"))
          return stream.respond({ ...head, "grpc-status": "5" }, { endStream: true });
        stream.respond(head, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(Buffer.from([0, 0, 0, 0, 2, 8, frame.subarray(8).toString() === long ? 1 : 2]));
      });
  });
  const port = await listen(server);
  expect(await probe(grpcCheck(long), port)).toBe("passing: gRPC SERVING");
  expect(await probe(grpcCheck("api"), port)).toBe("critical: gRPC NOT_SERVING");
  expect(await probe(grpcCheck("unknown"), port)).toBe("critical: gRPC error 5");
});

test("a server that speaks another protocol fails the check, and is not quoted", async () => {
  const port = await listen(
    createServer((socket) =>
      socket
        .resume()
        .on("error", () => {})
        .end("secret\r\n".repeat(9)),
    ),
  );
  for (const check of [httpCheck(), grpcCheck("")]) {
    const result = await probe(check, port);
    expect(result).toMatch(/^critical: /);
    expect(result).not.toContain("secret");
  }
});

test("an odd name fails its check, and nothing else", async () => {
  const port = await listen(createHttpServer(byPath));
  for (const serverName of ["a\0b", "ü".repeat(255), " "])
    expect(await probe(httpCheck({ tls: { verify: true, serverName } }), port)).toMatch(/^critical: /);
});
