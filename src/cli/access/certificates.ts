/**
 * Makes everything that a cluster with TLS and tokens needs. The certificates come from openssl.
 */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { accessRights } from "../../base/lib/access-token.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { changeTokens, newToken } from "./token-file.ts";

export interface CertifiedMember {
  readonly id: string;
  /** Host names and addresses at which it is reached, besides its id and this machine's own. */
  readonly hosts: readonly string[];
}

/** A new CA must reach every client, so it lasts much longer than the certificates. */
const days = { ca: "3650", certificate: "365" };

const requestConfig = `
[req]
distinguished_name = name
x509_extensions = ca
[name]
[ca]
basicConstraints = critical, CA:TRUE
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
`;

/**
 * Writes `ca`, `client` and one certificate for each member, each as .crt and .key. Makes new certificates in
 * each call, but keeps a CA and tokens that are there. Throws a CommandFailure without openssl.
 */
export function makeCertificates(folder: string, members: readonly CertifiedMember[]): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const file = (name: string): string => join(folder, name);
  const config = file("openssl.cnf");
  writeFileSync(config, requestConfig);
  const newKey = (name: string): void =>
    openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", file(`${name}.key`));
  const request = (name: string, subject: string, ...more: readonly string[]): void =>
    openssl("req", "-new", "-config", config, "-key", file(`${name}.key`), "-subj", subject, ...more);

  if (!existsSync(file("ca.key"))) {
    newKey("ca");
    // While a CA is replaced, TLS finds the CA of a certificate without a key identifier by its name alone.
    const subject = `/CN=Rollcall CA ${randomBytes(4).toString("hex")}`;
    request("ca", subject, "-x509", "-days", days.ca, "-out", file("ca.crt"));
  }
  const certify = (name: string, extensions: readonly string[]): void => {
    newKey(name);
    request(name, `/CN=${name}`, "-out", file("request"));
    const common = ["basicConstraints = CA:FALSE", "authorityKeyIdentifier = keyid"];
    writeFileSync(file("extensions"), [...common, ...extensions].join("\n"));
    const serial = `0x${randomBytes(16).toString("hex")}`;
    const ca = ["-CA", file("ca.crt"), "-CAkey", file("ca.key"), "-set_serial", serial];
    const output = ["-days", days.certificate, "-extfile", file("extensions"), "-out", file(`${name}.crt`)];
    openssl("x509", "-req", "-sha256", "-in", file("request"), ...ca, ...output);
  };
  for (const { id, hosts } of members) {
    const names = new Set([id, ...hosts, "localhost", "127.0.0.1", "::1"]);
    const alternatives = [...names].map((host) => `${isIP(host) === 0 ? "DNS" : "IP"}:${host}`);
    certify(id, ["extendedKeyUsage = serverAuth, clientAuth", `subjectAltName = ${alternatives.join(", ")}`]);
  }
  certify("client", ["extendedKeyUsage = clientAuth"]);
  for (const name of ["openssl.cnf", "request", "extensions"]) rmSync(file(name), { force: true });
}

/**
 * Writes `tokens.json`, and the token of `client` with all rights to `client.token`, unless they are there.
 */
export function makeTokens(folder: string): void {
  const file = join(folder, "tokens.json");
  if (existsSync(file)) return;
  const { token, sha256 } = newToken();
  writeFileSync(join(folder, "client.token"), `${token}\n`, { mode: 0o600 });
  changeTokens(file, () => [
    { name: "client", sha256, rights: accessRights, namespace: null, servicePrefix: null },
  ]);
}

function openssl(...args: readonly string[]): void {
  try {
    execFileSync("openssl", args, { stdio: ["ignore", "ignore", "pipe"] });
  } catch (error) {
    const { code, stderr } = error as NodeJS.ErrnoException & { readonly stderr?: Buffer };
    const why =
      code === "ENOENT"
        ? "The program openssl is missing: install it, and try again."
        : `openssl ${args[0]} failed: ${stderr?.toString().trim() ?? (error as Error).message}`;
    throw new CommandFailure(exitCodes.failed, why);
  }
}
