/** Finds the programs that have registered at the addresses of overdue providers. */

import { joinNames } from "../../../base/lib/names.ts";
import type { ExpiryView, Provider } from "../../../state/machine/expiry-view.ts";
import type { Silence } from "../../../state/registry/data/holds.ts";
import { isSameService, type Instance } from "../../../state/registry/model.ts";
import { addressOf } from "../../../state/registry/silence.ts";

export class Newcomers {
  readonly #view: ExpiryView;
  readonly #byAddress: ReadonlyMap<string, readonly Provider[]>;
  /** By service, and then by address. */
  readonly #siblings = new Map<string, ReadonlyMap<string, readonly Provider[]>>();

  constructor(view: ExpiryView, overdue: readonly Provider[], now: number) {
    const since = overdue.reduce(
      (first, { silence }) => Math.min(first, silence?.heardAt ?? first),
      Infinity,
    );
    const hosts = new Set(
      overdue.flatMap(({ instance }) => view.withThoseOnIt(instance)).map(({ declared }) => declared.host),
    );
    this.#view = view;
    this.#byAddress = byAddress(view.registeredSince(since, hosts, now));
  }

  /** A node is lost if any of its services is. */
  haveTakenAddressOf({ instance }: Provider, silence: Silence): boolean {
    return this.#view.withThoseOnIt(instance).some((one) => this.#at(one, silence) !== undefined);
  }

  /** The provider of another service that removes this instance, because its probe would pass against the new program. */
  replacing({ instance }: Provider, silence: Silence): Instance | undefined {
    const found = instance.hasLease ? undefined : this.#at(instance, silence);
    // A provider that registered before the probe failed may be another service of the same process.
    if (found === undefined || found.heardSince < silence.missedAt) return undefined;
    const newcomer = found.instance;
    if (isSameService(newcomer, instance)) return undefined;
    return this.#view.mayReplace(newcomer, instance) ? newcomer : undefined;
  }

  /**
   * A process that returns under new ids replaces only its instances of the same service. So its other services on that
   * port stay until they return too.
   */
  #at(instance: Instance, silence: Silence): Provider | undefined {
    if (instance.declared.port === 0) return undefined;
    const address = addressOf(instance.declared);
    return (this.#byAddress.get(address) ?? []).find((other) => {
      const { namespace, service, incarnation } = other.instance;
      const isNewer = incarnation > instance.incarnation && other.heardSince >= silence.heardAt;
      if (!isNewer || other.heardAt <= silence.missedAt) return false;
      if (isSameService(other.instance, instance)) return true;
      const siblings = this.#siblings.getOrInsertComputed(joinNames(namespace, service), () =>
        byAddress(this.#view.siblings(other.instance, false)),
      );
      const wasThere = siblings.get(address)!.some((one) => one.instance.incarnation < incarnation);
      return other.lastSilence === null && !wasThere;
    });
  }
}

function byAddress(providers: readonly Provider[]): ReadonlyMap<string, readonly Provider[]> {
  return Map.groupBy(providers, ({ instance }) => addressOf(instance.declared));
}
