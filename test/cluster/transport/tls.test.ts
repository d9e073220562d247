import { request } from "node:https";
import { connect } from "node:net";
import { expect, test } from "vitest";
import type { TlsCredentials } from "../../../src/base/lib/tls-credentials.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { areConnected, introduce, startPeer } from "./peers.ts";

/** The status of an answer from the peer port, or the code of the error. */
function knock(port: number, { cert, key, ca }: TlsCredentials): Promise<number | string> {
  return new Promise((resolve) => {
    request({ port, host: "127.0.0.1", path: "/peer/identity", agent: false, cert, key, ca: ca ?? "" })
      .on("response", (answer) => resolve(answer.resume().statusCode ?? 0))
      .on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""))
      .end();
  });
}

test("members with certificates of one CA talk to each other, and clients with one cannot", async () => {
  const certificates = certificatesFor("n1", "n2");
  const one = await startPeer("n1", { tls: certificates.of("n1") });
  const other = await startPeer("n2", { tls: certificates.of("n2") });
  introduce(one, other);
  await waitFor(() => areConnected(one, other), { what: "both are connected" });

  // A member's certificate comes as far as the handshake headers.
  expect(await knock(one.port, certificates.of("n2"))).toBe(400);
  expect(await knock(one.port, certificates.of("client"))).toBe("ECONNRESET");
  expect(one.log).toContainEqual(expect.stringContaining("not valid for servers"));
  const { ca } = certificates.of("n2");
  expect(await knock(one.port, { ...certificatesFor("n2").of("n2"), ca })).toBe("ECONNRESET");
  expect(await knock(one.port, { cert: "", key: "", ca })).toBe("ECONNRESET");
});

test("a member of another CA is refused until it has a new certificate, and open streams stay", async () => {
  const certificates = certificatesFor("n1", "n2", "n3");
  const one = await startPeer("n1", { tls: certificates.of("n1") });
  const two = await startPeer("n2", { tls: certificates.of("n2") });
  const three = await startPeer("n3", { tls: certificatesFor("n3").of("n3") });
  introduce(one, two, three);
  await waitFor(() => areConnected(one, two), { what: "the first two are connected" });
  await waitFor(() => one.log.some((line) => /n3 at .* cannot be reached: .*certificate/.test(line)), {
    what: "n1 says why it does not talk to n3",
  });
  expect(areConnected(one, three)).toBe(false);

  const before = one.log.filter((line) => line.includes("connected to peer")).length;
  one.network.setTls(certificates.of("n1"));
  three.network.setTls(certificates.of("n3"));
  await waitFor(() => areConnected(one, two, three), { what: "all are connected" });
  expect(one.log.filter((line) => line.includes("connected to peer"))).toHaveLength(before + 1);
});

test("a member in mode both talks to a plain member without TLS, and to all others with it", async () => {
  const certificates = certificatesFor("n1", "n3", "n4");
  const both = await startPeer("n1", { tls: certificates.of("n1"), tlsMode: "both" });
  const plain = await startPeer("n2");
  const secure = await startPeer("n3", { tls: certificates.of("n3") });
  const alsoBoth = await startPeer("n4", { tls: certificates.of("n4"), tlsMode: "both" });
  introduce(both, plain, secure, alsoBoth);
  await waitFor(() => [plain, secure, alsoBoth].every((other) => areConnected(both, other)), {
    what: "n1 is connected to all",
  });
  expect(both.network.tlsReport()).toEqual({ mode: "both", reached: ["n3", "n4"] });
  expect(both.log.filter((line) => line.includes("without TLS"))).toEqual([
    expect.stringMatching(/talking to peer without TLS: n2 .* it answers without TLS$/),
  ]);
  expect(await knock(both.port, certificates.of("client"))).toBe("ECONNRESET");
  expect(areConnected(plain, secure)).toBe(false);
});

test("a member with only TLS and a member without a certificate both say why they cannot talk", async () => {
  const secure = await startPeer("n1", { tls: certificatesFor("n1").of("n1") });
  const plain = await startPeer("n2");
  const says = (peer: typeof plain, words: RegExp) =>
    waitFor(() => peer.log.some((line) => words.test(line)), { what: `${peer.id} logs ${words}` });
  introduce(secure, plain);
  await says(secure, /n2 .* it answers without TLS, and this member uses only TLS: .* --peer-tls-mode both/);
  await says(plain, /n1 .* its address is https:.* this member has no certificate/);
  // As before n1 has announced its new URL.
  plain.network.setPeers([plain.member, { ...secure.member, peerUrl: `http://127.0.0.1:${secure.port}` }]);
  await says(plain, /refused by n1 .* it accepts only TLS, and this member has no certificate/);
  await says(secure, /a connection from there had no TLS/);
  expect([secure.network.connection("n2").connected, plain.network.connection("n1").connected]).toEqual([
    false,
    false,
  ]);
});

test("in mode both a wrong certificate stops nothing, and counts as TLS only when it is corrected", async () => {
  const certificates = certificatesFor("n1", "n2");
  const one = await startPeer("n1", { tls: certificates.of("n1"), tlsMode: "both" });
  // It accepts the certificate of n1, which refuses it only after the handshake.
  const wrong = { ...certificatesFor("n2").of("n2"), ca: certificates.of("n1").ca };
  const two = await startPeer("n2", { tls: wrong, tlsMode: "both" });
  introduce(one, two);
  await waitFor(() => areConnected(one, two), { what: "both are connected" });
  const reached = (): string[] => [one, two].flatMap(({ network }) => network.tlsReport().reached);
  expect(reached()).toEqual([]);
  expect(one.log).toContainEqual(expect.stringMatching(/without TLS: .*unknown CA/));

  two.network.setTls(certificates.of("n2"));
  await waitFor(() => reached().length === 2, { what: "both use TLS" });
  expect([...one.handler.lost, ...two.handler.lost]).toEqual([]);
});

test("a connection that sends nothing, or half a handshake, does not keep a member from stopping", async () => {
  const peer = await startPeer("n1", { tls: certificatesFor("n1").of("n1"), tlsMode: "both" });
  const sockets = [connect(peer.port, "127.0.0.1"), connect(peer.port, "127.0.0.1")];
  const closed = sockets.map(
    (socket) => new Promise((resolve) => socket.on("error", () => {}).on("close", resolve)),
  );
  sockets[1]!.write(Buffer.from([22, 3, 1]));
  expect((await fetch(`http://127.0.0.1:${peer.port}/peer/identity`)).status).toBe(400);
  await peer.stop();
  await Promise.all(closed);
});
