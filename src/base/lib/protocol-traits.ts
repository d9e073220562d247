/**
 * What `serving/` must know about the clients of a protocol, so that it tests no names. `base/config/gateways.ts`
 * declares them, and the member hands them to its core.
 */

export interface Traits {
  /** Its responses state their age, and its clients choose how old one may be. So a member that is behind may respond. */
  readonly reportsStaleness: boolean;
  /** A temporary secret works in place of its token. The protocol must have no way to make a lasting token with it. */
  readonly acceptsTemporarySecrets: boolean;
  /** A watch of many services keeps its client's lists current. go-micro, for example, lists one and watches all. */
  readonly wideWatchIsConsumer: boolean;
  /** Its clients call the instances that are up. So a drain waits for those that poll. */
  readonly callsInstances: boolean;
  /**
   * Its requests wait at a busy member, because its clients pass a refusal on to their program. That would end a watch,
   * a wait for a lock, or the program's start.
   */
  readonly waitsWhenBusy: boolean;
}

const usual: Traits = {
  reportsStaleness: false,
  acceptsTemporarySecrets: false,
  wideWatchIsConsumer: true,
  callsInstances: true,
  waitsWhenBusy: false,
};

export class ProtocolTraits {
  readonly #byName: ReadonlyMap<string, Traits>;

  /** Each protocol gives only the traits in which it differs from the usual ones. */
  constructor(protocols: readonly { readonly name: string; readonly traits?: Partial<Traits> }[]) {
    this.#byName = new Map(protocols.map(({ name, traits }) => [name, { ...usual, ...traits }]));
  }

  /** An unknown protocol has the usual traits. A member of a newer release may report one. */
  of(protocol: string): Traits {
    return this.#byName.get(protocol) ?? usual;
  }
}
