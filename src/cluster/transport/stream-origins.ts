/**
 * The addresses from which one peer opens its streams. A cloned machine has the identity of a member, so the two take
 * the stream from each other in turn. A member that has moved takes it only once.
 */

/** Each of the two tries again within a few seconds. Milliseconds. */
const rememberedMs = 10_000;

export class StreamOrigins {
  #address: string | null = null;
  #lastTakeover: { readonly from: string; readonly atMs: number } | null = null;
  #rivals: { readonly addresses: readonly string[]; readonly atMs: number } | null = null;

  /** Where the newest stream has come from. */
  get address(): string | null {
    return this.#address;
  }

  /** `isTakeover`: the stream before it is still open. */
  opened(address: string, isTakeover: boolean, atMs: number): void {
    const [from, last] = [this.#address, this.#lastTakeover];
    this.#address = address;
    if (!isTakeover || from === null || from === address) return;
    if (last?.from === address && atMs - last.atMs < rememberedMs)
      this.#rivals = { addresses: [from, address].toSorted(), atMs };
    this.#lastTakeover = { from, atMs };
  }

  /** The addresses of two processes that both claim to be the peer; null if there is only one. */
  rivals(nowMs: number): readonly string[] | null {
    return this.#rivals !== null && nowMs - this.#rivals.atMs < rememberedMs ? this.#rivals.addresses : null;
  }
}
