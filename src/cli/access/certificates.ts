/**
 * Makes everything that a cluster with TLS and tokens needs. The certificates come from openssl.
 */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { accessRights } from "../../base/lib/access-token.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { note } from "../output/output.ts";
import { changeTokens, keepOwnerAndMode, newToken } from "./token-file.ts";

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
 * Writes `ca`, `client` and one certificate for each member, each as .crt and .key, and the token of `client`. Makes
 * new certificates in each call, but keeps a CA and tokens that are there. If it throws, the folder is as it was.
 */
export function makeCertificates(folder: string, members: readonly CertifiedMember[]): void {
  // A link counts even if its target is away.
  const has = (name: string): boolean =>
    lstatSync(join(folder, name), { throwIfNoEntry: false }) !== undefined;
  // Some file systems ignore the case of names.
  const reserved = members.find(({ id }) => ["ca", "client"].includes(id.toLowerCase()));
  if (reserved !== undefined)
    throw new CommandFailure(
      exitCodes.usage,
      `A member cannot be named ${reserved.id} here: its files would replace those of the CA or the administrator.`,
    );
  const names = ["ca", "client", ...members.map(({ id }) => id)];
  const present = names.flatMap((name) => [`${name}.crt`, `${name}.key`]).filter(has);
  const missing = ["ca.crt", "ca.key"].filter((name) => !existsSync(join(folder, name)));
  if (present.length > 0 && missing.length > 0)
    throw new CommandFailure(
      exitCodes.conflict,
      `Nothing was changed: ${folder} has ${present[0]}, but lacks ${missing.join(" and ")}. Put the files of the CA back for this call. For a new CA, name a new folder.`,
    );

  const created = mkdirSync(folder, { recursive: true, mode: 0o700 });
  const work = mkdtempSync(join(folder, ".unfinished-"));
  try {
    if (created !== undefined) writeFileSync(join(folder, ".gitignore"), "*\n");
    writeCertificates(work, missing.length > 0 ? null : folder, members);
    if (!has("tokens.json") && !has("client.token")) writeTokens(work);
    moveAll(work, folder);
  } catch (error) {
    if (created !== undefined) rmSync(created, { recursive: true, force: true });
    throw error;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  if (!has("tokens.json"))
    note(
      `warning: ${folder} has client.token, but no tokens.json. Give members the token file that the cluster has. For a new token and file, remove client.token first.`,
    );
}

/** `caFolder`: where the CA is. Null makes a new one. */
function writeCertificates(
  folder: string,
  caFolder: string | null,
  members: readonly CertifiedMember[],
): void {
  const file = (name: string): string => join(folder, name);
  const ofCa = (name: string): string => join(caFolder ?? folder, name);
  const config = file("openssl.cnf");
  writeFileSync(config, requestConfig);
  const newKey = (name: string): void =>
    openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", file(`${name}.key`));
  const request = (name: string, subject: string, ...more: readonly string[]): void =>
    openssl("req", "-new", "-config", config, "-key", file(`${name}.key`), "-subj", subject, ...more);

  if (caFolder === null) {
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
    const ca = ["-CA", ofCa("ca.crt"), "-CAkey", ofCa("ca.key"), "-set_serial", serial];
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

function writeTokens(folder: string): void {
  const { token, sha256 } = newToken();
  writeFileSync(join(folder, "client.token"), `${token}\n`, { mode: 0o600 });
  changeTokens(join(folder, "tokens.json"), () => [
    { name: "client", sha256, rights: accessRights, namespace: null, servicePrefix: null },
  ]);
}

/** Replaces no file before all are on the disk beside their targets. Links, owners and modes stay. */
function moveAll(from: string, to: string): void {
  const suffix = `.${randomBytes(4).toString("hex")}.new`;
  const targets: string[] = [];
  try {
    for (const name of readdirSync(from)) {
      const [source, path] = [join(from, name), join(to, name)];
      const isNew = !existsSync(path);
      if (!isNew && !statSync(path).isFile())
        throw new CommandFailure(exitCodes.conflict, `Nothing was changed: ${path} is not a file.`);
      const target = isNew ? path : realpathSync(path);
      targets.push(target);
      writeFileSync(target + suffix, readFileSync(source), { mode: 0o600, flush: true });
      keepOwnerAndMode(isNew ? source : target, target + suffix);
    }
    for (const target of targets) renameSync(target + suffix, target);
  } finally {
    for (const target of targets) rmSync(target + suffix, { force: true });
  }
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
