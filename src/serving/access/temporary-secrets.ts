/**
 * What Nacos' login returns instead of the token, because its clients write that value into logs and URLs. It is the
 * token's secret and an end time, encrypted with AES-GCM under a key that comes from the token's digest. So every member
 * can check it without a write. A signature with that key would not do: anyone with a backup could then make one.
 */

import { createCipheriv, createDecipheriv, hash, randomBytes } from "node:crypto";

interface TemporarySecret {
  readonly secret: string;
  /** Wall clock, ms since 1970. */
  readonly endsAt: number;
}

const prefix = "rollcall-login.";
const algorithm = "aes-256-gcm";
const [nonceBytes, tagBytes] = [12, 16];

/** A token has three possible digests, and a member without tokens does not know which one will be stored. */
const copiesMax = 3;

const openedMax = 20_000;

/** What this reads of a member's tokens. */
interface KnownSecrets {
  /** Compared item by item. It differs after each change of `digests`. */
  edition(): readonly unknown[];
  digests(): Iterable<string>;
  /** Null if the secret no longer works. */
  digestOf(secret: string): string | null;
}

/** Opens the values that clients send. */
export class TemporarySecrets {
  readonly #known: KnownSecrets;
  /** Made for the first temporary secret after a change of the tokens. */
  #hints = { edition: [] as readonly unknown[], digests: new Map<string, string>() };
  /** By the digest of a temporary secret. Decrypting one takes 50 µs, and clients send it with every request. */
  readonly #opened = new Map<string, { readonly digest: string; readonly endsAt: number }>();

  constructor(known: KnownSecrets) {
    this.#known = known;
  }

  /** The digest of the secret that the value stands for. Null if there is none, or if the value has ended. */
  digestIn(value: string): string | null {
    const key = hash("sha256", value);
    let opened = this.#opened.get(key);
    if (opened === undefined) {
      const temporary = this.#unseal(value);
      const digest = temporary && this.#known.digestOf(temporary.secret);
      if (!digest) return null;
      if (this.#opened.size >= openedMax) this.#opened.clear();
      opened = { digest, endsAt: temporary.endsAt };
      this.#opened.set(key, opened);
    }
    return Date.now() < opened.endsAt ? opened.digest : null;
  }

  /** Whether a member has made this value from a known secret, even if it has ended since. */
  isGenuine(value: string): boolean {
    return isSealed(value) && this.#unseal(value) !== null;
  }

  #unseal(value: string): TemporarySecret | null {
    const edition = this.#known.edition();
    if (edition.some((one, i) => one !== this.#hints.edition[i]))
      this.#hints = {
        edition,
        digests: new Map([...this.#known.digests()].map((one) => [hintOf(one), one])),
      };
    return unseal(value, this.#hints.digests);
  }
}

/** Tells a member which digest to try. The other 192 bits stay unknown. */
function hintOf(digest: string): string {
  return digest.slice(0, 16);
}

export function isSealed(value: string): boolean {
  return value.startsWith(prefix);
}

/** Safe in a URL. It has one encrypted copy for each digest. */
export function seal({ secret, endsAt }: TemporarySecret, digests: readonly string[]): string {
  const copies = digests.map((digest) => {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, keyOf(digest), nonce);
    const parts = [nonce, cipher.update(`${endsAt} ${secret}`), cipher.final(), cipher.getAuthTag()];
    return hintOf(digest) + Buffer.concat(parts).toString("base64url");
  });
  return prefix + copies.join(".");
}

/** Null if the value was changed, or if no digest fits. The caller must still check the secret and the time. */
function unseal(value: string, digestsByHint: ReadonlyMap<string, string>): TemporarySecret | null {
  for (const copy of value.slice(prefix.length).split(".", copiesMax)) {
    const hint = hintOf(copy);
    const digest = digestsByHint.get(hint);
    if (digest !== undefined) return decrypt(Buffer.from(copy.slice(hint.length), "base64url"), digest);
  }
  return null;
}

function decrypt(bytes: Buffer, digest: string): TemporarySecret | null {
  try {
    const nonce = bytes.subarray(0, nonceBytes);
    const decipher = createDecipheriv(algorithm, keyOf(digest), nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(bytes.subarray(-tagBytes));
    const text = decipher.update(bytes.subarray(nonceBytes, -tagBytes)).toString();
    decipher.final();
    const space = text.indexOf(" ");
    return { endsAt: Number(text.slice(0, space)), secret: text.slice(space + 1) };
  } catch {
    return null;
  }
}

function keyOf(digest: string): Buffer {
  return hash("sha256", prefix + digest, "buffer");
}
