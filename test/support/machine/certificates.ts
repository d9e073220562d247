/** Certificates for tests, made by openssl in a folder that goes with the test. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished, TestRunner } from "vitest";
import { makeCertificates } from "../../../src/cli/access/certificates.ts";
import type { TlsCredentials } from "../../../src/base/lib/tls-credentials.ts";
import { needs } from "../needs.ts";

export interface TestCertificates {
  readonly folder: string;
  readonly file: (name: string) => string;
  /** Of a member, or of `client`, as they are now. */
  readonly of: (name: string) => TlsCredentials & { readonly ca: string };
}

export function certificatesFor(...ids: readonly string[]): TestCertificates {
  needs(TestRunner.getCurrentTest()!.context, "openssl");
  const folder = mkdtempSync(join(tmpdir(), "rollcall-certificates-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  makeCertificates(
    folder,
    ids.map((id) => ({ id, hosts: [] })),
  );
  const file = (name: string): string => join(folder, name);
  const read = (name: string): string => readFileSync(file(name), "utf8");
  return {
    folder,
    file,
    of: (name) => ({ cert: read(`${name}.crt`), key: read(`${name}.key`), ca: read("ca.crt") }),
  };
}

/** Makes a new key for `name`, and its certificate from `ca`. `extensions` are lines of openssl's configuration. */
export function certify(
  { folder, file, of }: TestCertificates,
  name: string,
  ca: string,
  extensions: string,
): TlsCredentials {
  writeFileSync(file("extensions"), extensions);
  const commands = [
    `ecparam -name prime256v1 -genkey -noout -out ${name}.key`,
    `req -new -key ${name}.key -subj /CN=${name} -out request`,
    `x509 -req -sha256 -in request -CA ${ca}.crt -CAkey ${ca}.key -set_serial 1 -extfile extensions -out ${name}.crt`,
  ];
  for (const command of commands) execFileSync("openssl", command.split(" "), { cwd: folder, stdio: "pipe" });
  return of(name);
}

/** Another certificate of the root CA, with the same name and key. */
export function renewedCa({ file }: TestCertificates): string {
  const renewal = ["-in", file("ca.crt"), "-signkey", file("ca.key"), "-set_serial", "2", "-days", "900"];
  return execFileSync("openssl", ["x509", "-sha256", ...renewal], { encoding: "utf8", stdio: "pipe" });
}

/** A certificate with the name and key of the root CA, which the root CA of `signer` has signed. */
export function crossSignedCa({ file }: TestCertificates, signer: TestCertificates): string {
  writeFileSync(file("extensions"), "basicConstraints = critical, CA:TRUE\nauthorityKeyIdentifier = keyid");
  const copy = ["-in", file("ca.crt"), "-clrext", "-extfile", file("extensions"), "-set_serial", "3"];
  const by = ["-CA", signer.file("ca.crt"), "-CAkey", signer.file("ca.key")];
  return execFileSync("openssl", ["x509", "-sha256", ...copy, ...by], { encoding: "utf8", stdio: "pipe" });
}

/** The client's certificate, signed with its own key. `extensions` are lines of openssl's configuration. */
export function selfSigned({ file }: TestCertificates, extensions: string): string {
  writeFileSync(file("extensions"), extensions);
  const copy = ["-in", file("client.crt"), "-clrext", "-extfile", file("extensions")];
  const by = ["-signkey", file("client.key")];
  return execFileSync("openssl", ["x509", "-sha256", ...copy, ...by], { encoding: "utf8", stdio: "pipe" });
}

/** A certificate for `shop` from a new intermediate CA, which the client sends along. */
export function fromIntermediateCa(certificates: TestCertificates): { cert: string; key: string } {
  const team = certify(certificates, "team", "ca", "basicConstraints = critical, CA:TRUE");
  const { cert, key } = certify(certificates, "shop", "team", "extendedKeyUsage = clientAuth");
  return { cert: cert + team.cert, key };
}
