/**
 * The login by SASL with DIGEST-MD5 (RFC 2831), which Java programs configure by JAAS. The server must prove that it
 * knows the password, and a member has only the SHA-256 of a token. So the client gives its token as both user name and
 * password. The user name travels as it is, like the token of `addAuth`.
 */

import { createHash, randomBytes } from "node:crypto";
import type { Core } from "../../serving/contract.ts";
import { ZooKeeperError } from "./errors.ts";

/** ZooKeeper's clients have this realm built in. */
const realm = "zk-sasl-md5";

/** RFC 2831, 2.1.2. */
const responseBytesMax = 4_096;

interface SaslStep {
  readonly reply: string;
  /** Null until the client has sent it. */
  readonly password: string | null;
}

export class SaslExchange {
  /** Null unless a challenge waits for its response. */
  #nonce: string | null = null;

  /** Null for another mechanism, and for a password that differs from the user name. */
  step(message: Buffer): SaslStep | null {
    const nonce = this.#nonce;
    this.#nonce = null;
    if (message.length === 0) {
      this.#nonce = randomBytes(24).toString("base64");
      const reply = `realm="${realm}",nonce="${this.#nonce}",qop="auth",charset=utf-8,algorithm=md5-sess`;
      return { reply, password: null };
    }
    if (nonce === null || message.length > responseBytesMax) return null;
    const given = directivesOf(message.toString());
    const { username: password = "", cnonce = "", nc = "", authzid, "digest-uri": uri = "" } = given;
    // RFC 2831, 2.1.2.1: a name is hashed as Latin-1 if it can be.
    const encoding = /^[\0-\xff]*$/.test(password) ? "latin1" : "utf8";
    const secret = md5(Buffer.from(`${password}:${given["realm"] ?? ""}:${password}`, encoding));
    const key = md5(secret, `:${nonce}:${cnonce}`, authzid === undefined ? "" : `:${authzid}`).toString(
      "hex",
    );
    const proof = (method: string): string =>
      md5(`${key}:${nonce}:${nc}:${cnonce}:auth:`, md5(`${method}:${uri}`).toString("hex")).toString("hex");
    return given["response"] === proof("AUTHENTICATE") ? { reply: `rspauth=${proof("")}`, password } : null;
  }
}

const warnEveryMs = 60_000;

/** A client learns only that its login has failed, so the member's log says what to change. */
export class SaslRefusals {
  readonly #core: Core;
  #warnedAtMs = -Infinity;

  constructor(core: Core) {
    this.#core = core;
  }

  refuse(address: string): ZooKeeperError {
    if (performance.now() - this.#warnedAtMs >= warnEveryMs) {
      this.#warnedAtMs = performance.now();
      const advice =
        "use DigestLoginModule with the token as both username and password, or start the client with -Dzookeeper.sasl.client=false";
      this.#core.logger.warn({ address, advice }, "refused a SASL login of a ZooKeeper client");
    }
    return new ZooKeeperError("authFailed");
  }
}

/** Reads `name=value,name="value"`. */
function directivesOf(text: string): Readonly<Record<string, string>> {
  const found = text.matchAll(/[\s,]*([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))/gy);
  return Object.fromEntries(
    found.map(([, name = "", quoted, plain = ""]) => [name, quoted?.replaceAll(/\\(.)/g, "$1") ?? plain]),
  );
}

function md5(...parts: readonly (string | Buffer)[]): Buffer {
  return parts.reduce((hash, part) => hash.update(part), createHash("md5")).digest();
}
