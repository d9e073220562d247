import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect, type AddressInfo } from "node:net";
import { pipeline, type Duplex } from "node:stream";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import type { TlsCredentials } from "../../../src/base/lib/tls-credentials.ts";
import { proxyFor } from "../../../src/serving/logins/proxy.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";
import { withIssuer } from "./harness.ts";

afterEach(() => void vi.unstubAllEnvs());

const HTTPS_PROXY = "http://proxy.example:3128";

test.each<[string, string, boolean]>([
  ["", "https://id.example.com", false],
  ["*", "https://id.example.com", true],
  ["localhost, Example.com", "https://id.example.com", true],
  [".example.com", "https://example.com", true],
  ["*.example.com", "https://id.example.com", true],
  ["ample.com,", "https://example.com.", false],
  ["ample.com", "https://example.com", false],
  ["example.com:443", "https://example.com", true],
  ["example.com:443", "https://example.com:8443", false],
  ["10.0.0.0/8", "https://10.1.2.3", true],
  ["10.0.0.0/8", "https://id.example.com", false],
  ["2.3", "https://10.1.2.3", false],
  ["fd00:0::1", "https://[fd00::1]", true],
  ["[fd00::1]:8443", "https://[fd00::1]:8443", true],
])("with NO_PROXY=%s, the connection to %s is direct: %s", (NO_PROXY, url, isDirect) => {
  expect(proxyFor(new URL(url), { HTTPS_PROXY, NO_PROXY }) === null).toBe(isDirect);
});

test("a variable may be in lower case and lack a scheme, and a wrong one is not quoted", () => {
  const url = new URL("https://id.example.com");
  expect(proxyFor(url, { https_proxy: "proxy.example:3128" })?.origin).toBe(HTTPS_PROXY);
  expect(proxyFor(url, { HTTPS_PROXY, no_proxy: "example.com" })).toBeNull();
  expect(() => proxyFor(url, { HTTPS_PROXY: "socks5://ada:hunter2@proxy.example" })).toThrow(
    /^HTTPS_PROXY must be an address such as \S+:3128$/,
  );
});

test("a password may have a percent sign that begins no escape", () => {
  const proxy = proxyFor(new URL("https://id.example.com"), {
    HTTPS_PROXY: "http://ada:5%x%40@proxy.example",
  });
  expect(decodeURIComponent(proxy!.password)).toBe("5%x@");
});

test("a request without TLS never goes through a proxy", () => {
  expect(proxyFor(new URL("http://127.0.0.1:8080"), { HTTPS_PROXY, HTTP_PROXY: HTTPS_PROXY })).toBeNull();
});

function relayAll(member: Duplex, target: Duplex): void {
  pipeline(member, target, member, () => {});
}

/** It wants the password `p@ss`, and leads every tunnel to the issuer. Resolves with the targets that it was asked for. */
async function useProxy(
  issuer: TestIssuer,
  password: string,
  { relay = relayAll, tls }: { readonly relay?: typeof relayAll; readonly tls?: TlsCredentials } = {},
): Promise<readonly string[]> {
  const targets: string[] = [];
  const server = (tls ? createTlsServer({ cert: tls.cert, key: tls.key }) : createServer()).on(
    "connect",
    ({ url, headers }, client) => {
      targets.push(url!);
      if (headers["proxy-authorization"] !== `Basic ${btoa("ada:p@ss")}`)
        return void client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      relay(client, connect(Number(new URL(issuer.url).port), "127.0.0.1"));
    },
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  vi.stubEnv("https_proxy", `${tls ? "https" : "http"}://ada:${password}@127.0.0.1:${port}`);
  for (const name of ["no_proxy", "NO_PROXY"]) vi.stubEnv(name, "");
  return targets;
}

test("a member reaches its issuer through a proxy, and still checks the issuer's certificate", async () => {
  const certificates = certificatesFor("issuer");
  const issuer = await TestIssuer.start({ tls: certificates.of("issuer") });
  const targets = await useProxy(issuer, "p%40ss");
  const { exchange, configure } = await withIssuer(issuer);
  expect((await exchange(await issuer.jwt())).json.detail).toContain("unknown CA");
  const caFile = certificates.file("ca.crt");
  configure(issuer.entry({ caFile }));
  expect((await exchange(await issuer.jwt())).status).toBe(201);
  expect(new Set(targets)).toEqual(new Set([new URL(issuer.url).host]));
  configure(issuer.entry({ caFile, keysUrl: "https://other.invalid/jwks", signIn: undefined }));
  expect((await exchange(await issuer.jwt())).json.detail).toContain("is not in the cert's altnames");
  expect(targets).toContain("other.invalid:443");
});

/**
 * Sends the first byte of the issuer's ServerHello, which is always the same, ahead of the rest. It has to arrive after the
 * member has its tunnel, and before the request gets its socket. Only the diagnostics channel runs in between.
 */
function relayAtOnce(member: Duplex, issuer: Duplex): void {
  const tlsHandshake = 22;
  const sendFirstByte = (): void => {
    unsubscribe("undici:proxy:connected", sendFirstByte);
    member.write(Buffer.of(tlsHandshake));
  };
  subscribe("undici:proxy:connected", sendFirstByte);
  async function* withoutFirstByte(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let skipped = 1;
    for await (const chunk of chunks) {
      yield chunk.subarray(skipped);
      skipped = 0;
    }
  }
  pipeline(member, issuer, withoutFirstByte, member, () => {});
}

test("a member reaches an issuer whose ServerHello comes through the proxy at once", async () => {
  const certificates = certificatesFor("issuer");
  const issuer = await TestIssuer.start({ tls: certificates.of("issuer") });
  await useProxy(issuer, "p%40ss", { relay: relayAtOnce });
  const { exchange, configure } = await withIssuer(issuer);
  configure(issuer.entry({ caFile: certificates.file("ca.crt") }));
  const { status, json } = await exchange(await issuer.jwt());
  expect([status, json.detail]).toEqual([201, undefined]);
});

test("a proxy with TLS may be named by its IP address, and its certificate is checked", async () => {
  const certificates = certificatesFor("issuer", "proxy");
  const issuer = await TestIssuer.start({ tls: certificates.of("issuer") });
  const tls = certificates.of("proxy");
  await useProxy(issuer, "p%40ss", { tls });
  const { exchange, configure } = await withIssuer(issuer);
  configure(issuer.entry({ caFile: certificates.file("ca.crt") }));
  expect((await exchange(await issuer.jwt())).json.detail).toContain("unknown CA");
  const usual = getCACertificates();
  onTestFinished(() => setDefaultCACertificates(usual));
  setDefaultCACertificates([tls.ca]);
  configure(issuer.entry({ caFile: certificates.file("ca.crt"), signIn: undefined }));
  const { status, json } = await exchange(await issuer.jwt());
  expect([status, json.detail]).toEqual([201, undefined]);
});

test("the refusal of a proxy names the proxy, and not its password", async () => {
  const issuer = await TestIssuer.start({ tls: certificatesFor("issuer").of("issuer") });
  await useProxy(issuer, "hunter2");
  const { exchange, logged } = await withIssuer(issuer);
  const { status, json } = await exchange(await issuer.jwt());
  expect([status, json.detail]).toEqual([503, expect.stringMatching(/through the proxy 127\S+ .*407/)]);
  expect(JSON.stringify(logged)).not.toContain("hunter2");
});
