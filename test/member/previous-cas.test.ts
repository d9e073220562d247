/** Which CAs are being replaced, and how a member finds them among the certificates that a client sends. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { certificatesIn, isSignedBy, previousCasIn, trustedCasIn } from "../../src/member/pem.ts";
import { needsPreviousCa } from "../../src/serving/access/trusted-cas.ts";
import { credentialsOf } from "../../src/serving/listeners/http/credentials.ts";
import {
  certificatesFor,
  certify,
  crossSignedCa,
  fromIntermediateCa,
  renewedCa,
  selfSigned,
} from "../support/machine/certificates.ts";

type KeyPair = { readonly cert: string; readonly key: string };

/** Whether a member with this CA file finds a previous CA in the chain of this client. */
async function isNamed(member: KeyPair & { ca: string }, client: KeyPair): Promise<boolean> {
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
  return needsPreviousCa(credentialsOf(accepted).chain!, trustedCasIn(ca));
}

test("a client of the previous CA is found, whichever copy of that CA it sends, and a client of the new CA is not", async () => {
  const [before, after] = [certificatesFor(), certificatesFor("n1")];
  const ca = `${after.of("client").ca}# previous\n${before.of("client").ca}`;
  const found = [];
  for (const certificates of [before, after]) {
    const { cert, key } = fromIntermediateCa(certificates);
    const foreignCopy = crossSignedCa(certificates, certificatesFor());
    for (const root of ["", certificates.of("client").ca, renewedCa(certificates), foreignCopy])
      found.push(await isNamed({ ...after.of("n1"), ca }, { cert: cert + root, key }));
  }
  expect(found).toEqual([true, true, true, true, false, false, false, false]);
});

test("a client is not named if it sends a copy of the previous CA that the new CA has signed", async () => {
  const [before, after] = [certificatesFor(), certificatesFor("n1")];
  const { cert, key, ca } = before.of("client");
  const member = { ...after.of("n1"), ca: `${after.of("n1").ca}# previous\n${ca}` };
  expect(await isNamed(member, { cert: cert + crossSignedCa(before, after), key })).toBe(false);
});

test("a CA below the line is being replaced, even if it stands above the line too", async () => {
  const [before, after] = [certificatesFor(), certificatesFor("n1")];
  const client = before.of("client");
  const ca = `${after.of("n1").ca}${client.ca}# previous\n${client.ca}`;
  expect(previousCasIn(ca)).toHaveLength(1);
  expect(await isNamed({ ...after.of("n1"), ca }, client)).toBe(true);
});

test("after a renewal with the same key, a client is named while its certificate has the previous copy's serial number", async () => {
  const certificates = certificatesFor("n1");
  const tied = "extendedKeyUsage = clientAuth\nauthorityKeyIdentifier = keyid, issuer:always";
  const before = certify(certificates, "shop", "ca", tied);
  writeFileSync(certificates.file("ca.crt"), renewedCa(certificates));
  const after = certify(certificates, "shop", "ca", tied);
  const member = { ...certificates.of("n1"), ca: `${after.ca}# previous\n${before.ca}` };
  expect([await isNamed(member, before), await isNamed(member, after)]).toEqual([true, false]);
});

test("a certificate that signs itself comes from its copy in a CA file, even if it may sign no others", () => {
  const certificates = certificatesFor();
  const pinned = new X509Certificate(selfSigned(certificates, "keyUsage = digitalSignature"));
  const ca = new X509Certificate(certificates.of("client").ca);
  expect([isSignedBy(pinned, pinned), isSignedBy(pinned, ca)]).toEqual([true, false]);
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
  expect(trustedCasIn(`${ca}# previous\n${unknown}`).map((one) => one.isPrevious)).toEqual([false, true]);
});

test("an intermediate CA above the line is being replaced if only the previous CA has signed it", () => {
  const [before, after] = [certificatesFor(), certificatesFor("n1")];
  const [old, staying] = [before, after].map((one) =>
    certificatesIn(fromIntermediateCa(one).cert)[1]!.toString(),
  );
  const above = `${after.of("client").ca}${crossSignedCa(after, before)}${staying}${old}`;
  const previous = previousCasIn(`${above}# previous\n${before.of("client").ca}`);
  expect(previous.map(String)).toEqual([old, before.of("client").ca]);
});
