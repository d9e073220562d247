import { request } from "node:https";
import { expect, test } from "vitest";
import type { TlsCredentials } from "../../src/base/lib/tls-credentials.ts";
import { certificatesFor } from "../support/certificates.ts";
import { waitFor } from "../support/wait-for.ts";
import { areConnected, introduce, startPeer } from "./support/peers.ts";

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
