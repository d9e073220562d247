import { createHash, X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { readCredentials } from "../../src/member/credentials.ts";
import { makeCertificates } from "../../src/cli/access/certificates.ts";
import { defaultConfig } from "../../src/base/config/options.ts";
import { Member } from "../../src/member/member.ts";
import { loggerTo, silentLogger } from "../../src/base/observability/logger.ts";
import { certificatesFor } from "../support/machine/certificates.ts";
import { waitFor } from "../support/time/wait-for.ts";

/** A member with TLS on both ports, and what its clients need. */
async function serveWithTls() {
  const certificates = certificatesFor("n1");
  const { file } = certificates;
  const tokens = (...names: readonly string[]): void => {
    const sha256 = (name: string): string => createHash("sha256").update(`token-of-${name}`).digest("hex");
    const list = names.map((name) => ({ name, sha256: sha256(name), rights: ["read", "write"] }));
    writeFileSync(file("tokens.json"), JSON.stringify({ tokens: list }));
  };
  tokens("client");
  const data = mkdtempSync(join(tmpdir(), "rollcall-member-"));
  onTestFinished(() => rmSync(data, { recursive: true, force: true }));
  const config = {
    ...defaultConfig(),
    id: "n1",
    data,
    listen: { host: "127.0.0.1", port: 0 },
    peerListen: { host: "127.0.0.1", port: 0 },
    members: [{ id: "n1", peerUrl: "https://127.0.0.1:1" }],
    diskReserveBytes: 0,
    authTokensFile: file("tokens.json"),
    tlsCertFile: file("n1.crt"),
    tlsKeyFile: file("n1.key"),
    tlsCaFile: file("ca.crt"),
    peerTlsCertFile: file("n1.crt"),
    peerTlsKeyFile: file("n1.key"),
    peerTlsCaFile: file("ca.crt"),
  };
  const log: string[] = [];
  const member = await Member.create(
    config,
    loggerTo({ write: (line) => log.push(line) }, { level: "info", fields: {} }),
  );
  const { clientUrl } = await member.start();
  onTestFinished(() => member.stop());
  const { ca } = certificates.of("client");

  /** `as`: the client's certificate; null for none. */
  const ask = (method: string, path: string, as: "client" | "n1" | null, headers = {}, body?: object) => {
    const { cert, key } = as === null ? {} : certificates.of(as);
    const agent = new Agent({ keepAlive: false });
    const options = {
      method,
      agent,
      ca,
      cert,
      key,
      headers: { "content-type": "application/json", ...headers },
    };
    return new Promise<IncomingMessage>((resolve, reject) => {
      request(new URL(path, clientUrl), options, resolve)
        .on("error", reject)
        .end(body === undefined ? undefined : JSON.stringify(body));
    });
  };
  const status = async (...asked: Parameters<typeof ask>): Promise<number | undefined> =>
    (await ask(...asked)).resume().statusCode;
  /** The serial number of the certificate that new clients see. */
  const serial = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect({ port: Number(new URL(clientUrl).port), host: "127.0.0.1", ca }, () => {
        resolve(socket.getPeerCertificate().serialNumber);
        socket.destroy();
      }).on("error", reject);
    });
  await waitFor(async () => (await status("GET", "/readyz", null)) === 200, { what: "ready" });
  return { ...certificates, member, log, tokens, ask, status, serial };
}

const services = "/v1/services";

test("a client's certificate has the rights of the token with its name", async () => {
  const { status } = await serveWithTls();
  expect(await status("GET", services, "client")).toBe(200);
  expect(await status("POST", "/v1/cluster/compact", "client")).toBe(403);
  expect(await status("GET", services, null)).toBe(401);
  expect(await status("GET", services, null, { authorization: "Bearer token-of-client" })).toBe(200);
  // There is no token called n1. And a wrong token is not saved by a right certificate.
  expect(await status("GET", services, "n1")).toBe(401);
  expect(await status("GET", services, "client", { authorization: "Bearer wrong" })).toBe(401);
});

test("new certificates and tokens count at once, while open watches go on", async () => {
  const { folder, member, tokens, ask, status, serial } = await serveWithTls();
  const watch = await ask("GET", "/v1/watch?service=web", "client");
  let seen = "";
  watch.on("data", (bytes: Buffer) => (seen += bytes.toString()));
  const before = await serial();

  makeCertificates(folder, [{ id: "n1", hosts: [] }]);
  tokens("client", "other");
  await member.reloadCredentials();

  expect(await serial()).not.toBe(before);
  const other = { authorization: "Bearer token-of-other" };
  const instance = "/v1/services/web/instances/a1";
  expect(await status("PUT", instance, null, other, { host: "10.0.0.1", port: 1 })).toBe(201);
  await waitFor(() => seen.includes('"a1"'), { what: "the watch shows the change" });
  watch.destroy();
});

test("files that cannot be used are reported once, and the old ones stay", async () => {
  const { file, member, log, status, serial } = await serveWithTls();
  const before = await serial();
  writeFileSync(file("n1.crt"), "not a certificate");
  await member.reloadCredentials();
  await member.reloadCredentials();
  expect(log.filter((line) => line.includes("the old ones stay"))).toHaveLength(1);
  expect(await serial()).toBe(before);
  expect(await status("GET", services, "client")).toBe(200);
});

test("a new CA has another name than the one that it replaces", () => {
  const newCaName = (): string => {
    const folder = mkdtempSync(join(tmpdir(), "rollcall-ca-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    makeCertificates(folder, []);
    return new X509Certificate(readFileSync(join(folder, "ca.crt"))).subject;
  };
  expect(newCaName()).not.toBe(newCaName());
});

test("a token file is refused if a part of it would be dropped, but not for the grants of a removed token", () => {
  const authTokensFile = certificatesFor().file("tokens.json");
  const read = (more: string) => {
    const token = { name: "a", sha256: "0".repeat(64), grants: { read: ["services"] } };
    writeFileSync(authTokensFile, `{${more}, "tokens": [${JSON.stringify(token)}]}`);
    return readCredentials({ ...defaultConfig(), authTokensFile }, silentLogger).tokens;
  };
  for (const more of ['"tokens": []', '"revoked": ["a"]', '"grants": {"a": {"read": ["keys"]}}'])
    expect(() => read(more)).toThrow("in line 1");
  expect(read('"grants": {"gone": {"read": ["keys"]}}')).toHaveLength(1);
});
