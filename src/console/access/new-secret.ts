/**
 * Gives a token a secret. The browser makes the secret and sends only its hash. So a lost response cannot lose the secret,
 * and the request can be sent again.
 */

// `crypto.subtle` is missing on a page that comes over plain HTTP.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, randomBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { ApiError, ask } from "../api.ts";

export interface NewSecret {
  /** Of the token. */
  readonly name: string;
  readonly secret: string;
  /** Null when the member has confirmed it. Otherwise this sends the request again. */
  readonly repeat: (() => Promise<void>) | null;
}

/** `show` gets the secret whenever it may be in effect. Rejects with an ApiError if it certainly is not. */
export async function makeSecret(
  name: string,
  { path, body }: { readonly path: string; readonly body: object },
  show: (made: NewSecret) => void,
): Promise<void> {
  const secret = bytesToHex(randomBytes(24));
  const request = {
    method: "POST",
    body: { ...body, sha256: bytesToHex(sha256(utf8ToBytes(secret))) },
    idempotencyKey: bytesToHex(randomBytes(16)),
  } as const;
  const send = async (): Promise<void> => {
    await ask(path, request);
    show({ name, secret, repeat: null });
  };
  try {
    await send();
  } catch (error) {
    if (!(error instanceof ApiError) || error.outcome !== "unknown") throw error;
    show({ name, secret, repeat: send });
  }
}
