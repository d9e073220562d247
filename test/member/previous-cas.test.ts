/** Which CAs are being replaced, and how a member finds them among the certificates that a client sends. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { fingerprintOf, isSignedBy } from "../../src/serving/access/certificate-fingerprint.ts";
import { previousCasIn } from "../../src/member/pem.ts";
import { credentialsOf } from "../../src/serving/listeners/http/credentials.ts";
import { certificatesFor, fromIntermediateCa, renewedCa } from "../support/machine/certificates.ts";

type KeyPair = { readonly cert: string; readonly key: string };

/** Whether a member with this CA file finds a previous CA in the chain of this client. */
async function needsPreviousCa(member: KeyPair & { ca: string }, client: KeyPair): Promise<boolean> {
  const { ca } = member;
  const server = createServer({ ...member, requestCert: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect({ ...client, ca, host: "127.0.0.1", port });
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  const [accepted] = (await once(server, "secureConnection")) as [TLSSocket];
  const { chain } = credentialsOf(accepted);
  const previous = previousCasIn(ca).map(fingerprintOf);
  return chain!.some(({ fingerprint }) => previous.includes(fingerprint));
}

test("a client of the previous CA is found, whichever copy of that CA it sends, and a client of the new CA is not", async () => {
  const [before, after] = [certificatesFor(), certificatesFor("n1")];
  const ca = `${after.of("client").ca}# previous\n${before.of("client").ca}`;
  const found = [];
  for (const certificates of [before, after]) {
    const { cert, key } = fromIntermediateCa(certificates);
    for (const root of ["", certificates.of("client").ca, renewedCa(certificates)])
      found.push(await needsPreviousCa({ ...after.of("n1"), ca }, { cert: cert + root, key }));
  }
  expect(found).toEqual([true, true, true, false, false, false]);
});

test("a CA that was renewed with the same key is not being replaced", () => {
  const certificates = certificatesFor();
  expect(previousCasIn(`${renewedCa(certificates)}# previous\n${certificates.of("client").ca}`)).toEqual([]);
});

test("a CA with an unknown kind of key may stand above or below the line, and has signed nothing", () => {
  const { ca, cert } = certificatesFor().of("client");
  const bytes = Buffer.from(new X509Certificate(ca).raw);
  const ellipticCurveKey = Buffer.from("2a8648ce3d0201", "hex");
  bytes[bytes.indexOf(ellipticCurveKey) + ellipticCurveKey.length - 1] = 99;
  const unknown = new X509Certificate(bytes).toString();
  const signers = (pem: string) =>
    previousCasIn(pem).map((one) => isSignedBy(new X509Certificate(cert), one));
  expect(signers(`${unknown}# previous\n${ca}`)).toEqual([true]);
  expect(signers(`${ca}# previous\n${unknown}`)).toEqual([false]);
});
