/** Probes find the faults that open connections hide, and name their cause. */

import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { ProbeFailure } from "../../../src/cluster/replica/ports.ts";
import { StreamOrigins } from "../../../src/cluster/transport/stream-origins.ts";
import { certificatesFor, certify } from "../../support/machine/certificates.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { areConnected, introduce, startPeer, type PeerSettings, type TestPeer } from "./peers.ts";

function probe(from: TestPeer, to: TestPeer): Promise<ProbeFailure | null> {
  return new Promise((resolve) => from.network.probe(to.member, resolve));
}

async function connected(ofOne: PeerSettings = {}, ofOther = ofOne): Promise<readonly [TestPeer, TestPeer]> {
  const peers = [await startPeer("n1", ofOne), await startPeer("n2", ofOther)] as const;
  introduce(...peers);
  await waitFor(() => areConnected(...peers), { what: "both are connected" });
  expect([await probe(peers[0], peers[1]), await probe(peers[1], peers[0])]).toEqual([null, null]);
  return peers;
}

test("another secret fails a probe in both directions, and a rotation does not", async () => {
  const [current, next] = ["o".repeat(16), "n".repeat(16)];
  const [n1, n2] = await connected({ secret: current });
  n1.network.authenticator.set({ current, next, previous: null });
  n2.network.authenticator.set({ current: next, next: null, previous: current });
  expect([await probe(n1, n2), await probe(n2, n1)]).toEqual([null, null]);
  n2.network.authenticator.set({ current: "x".repeat(16), next: null, previous: null });
  expect([await probe(n1, n2), await probe(n2, n1)]).toMatchObject([
    { cause: "secret" },
    { cause: "secret" },
  ]);
});

test("a renewed certificate that is only for servers fails a probe, although a TLS session could be resumed", async () => {
  const certificates = certificatesFor("n1", "n2");
  const [n1, n2] = await connected({ tls: certificates.of("n1") }, { tls: certificates.of("n2") });
  const forServers = "extendedKeyUsage = serverAuth\nsubjectAltName = IP:127.0.0.1\n";
  n1.network.setTls(certify(certificates, "n1", "ca", forServers));
  expect(await probe(n1, n2)).toEqual({
    cause: "certificate",
    detail: expect.stringContaining("lacks clientAuth"),
  });
  expect(n2.log).toContainEqual(expect.stringContaining("was refused: INVALID_PURPOSE"));

  n2.network.setTls(certificatesFor("n2").of("n2"));
  expect(await probe(n1, n2)).toEqual({
    cause: "certificate",
    detail: expect.stringContaining("unknown CA"),
  });
});

test.each([
  ["wiped", { clusterId: null, incarnation: "n2-second" }],
  ["cluster", { clusterId: "another", incarnation: "n2-second" }],
] as const)("another process at the address of a member is told apart: %s", async (cause, settings) => {
  const [n1, n2] = await connected();
  await n2.stop();
  expect(await probe(n1, n2)).toMatchObject({ cause: "connection" });
  const successor = await startPeer("n2", { ...settings, port: n2.port });
  expect(await probe(n1, n2)).toMatchObject({ cause });
  await expect
    .poll(() => successor.network.foreignCalls())
    .toContainEqual(expect.objectContaining({ from: "n1", incarnation: "n2-first" }));
  expect(n1.network.foreignCalls()).toEqual([]);
});

test.each([
  [8_950, { cause: "connection", detail: expect.stringContaining("did not arrive") }],
  [Infinity, null],
])(
  "a probe fails only if a response stops short of a jumbo frame: after %d bytes",
  async (bytesMax, failure) => {
    const [n1, n2] = [await startPeer("n1"), await startPeer("n2")];
    const path = createServer((socket) => {
      const onward = connect(n2.port, "127.0.0.1");
      let left = bytesMax;
      onward.on("data", (bytes: Buffer) => {
        if (left <= 0) return;
        socket.write(bytes.subarray(0, left));
        left -= bytes.length;
        if (left <= 0) socket.end();
      });
      socket.on("close", () => onward.destroy()).pipe(onward);
      for (const one of [socket, onward]) one.on("error", () => {});
    });
    await once(path.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void path.close());
    const peerUrl = `http://127.0.0.1:${(path.address() as AddressInfo).port}`;
    n1.network.setPeers([{ ...n2.member, peerUrl }]);
    expect(await probe(n1, n2)).toEqual(failure);
  },
);

test("two addresses that take a stream from each other are a copy, and a member that moves is not", () => {
  const origins = new StreamOrigins();
  origins.opened("10.0.0.3", false, 0);
  origins.opened("10.0.0.6", true, 1_000);
  origins.opened("10.0.0.6", true, 2_000);
  expect(origins.rivals(2_000)).toBeNull();
  origins.opened("10.0.0.3", true, 60_000);
  expect(origins.rivals(60_000)).toBeNull();
  origins.opened("10.0.0.6", true, 61_000);
  expect([origins.rivals(61_000), origins.rivals(80_000)]).toEqual([["10.0.0.3", "10.0.0.6"], null]);
});
