/** Reads Base64 that comes from outside. `Buffer.from` would skip unknown characters, and so make bytes of any text. */

/**
 * The bytes, or null if `text` is not Base64. The rules are those of Go's decoder, which Consul and etcd use: padding is
 * required, and line breaks are skipped, because the command `base64` writes them.
 *
 * The form `loose` also takes the alphabet for URLs, and text without padding, as Protobuf's JSON does.
 */
export function readBase64(text: string, form: "standard" | "loose" = "standard"): Buffer | null {
  const joined = text.replaceAll(/[\r\n]/g, "");
  // `fromBase64` would skip spaces too, and take a sentence for Base64.
  if (/\s/.test(joined) || (form === "standard" && joined.length % 4 !== 0)) return null;
  const alphabet = form === "loose" && /[-_]/.test(joined) ? "base64url" : "base64";
  try {
    return Buffer.from(Uint8Array.fromBase64(joined, { alphabet }).buffer);
  } catch {
    return null;
  }
}
