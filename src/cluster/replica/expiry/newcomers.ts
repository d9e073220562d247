/** Finds the programs that have registered at the addresses of overdue providers. */

import { joinNames } from "../../../base/lib/names.ts";
import type { ExpiryView, Provider } from "../../../state/machine/expiry-view.ts";
import type { Silence } from "../../../state/registry/data/holds.ts";
import type { Instance } from "../../../state/registry/model.ts";
import { addressOf } from "../../../state/registry/silence.ts";
import { once } from "./census.ts";

export class Newcomers {
  readonly #view: ExpiryView;
  readonly #byAddress: ReadonlyMap<string, readonly Provider[]>;
  /** By service, and then by address. */
  readonly #siblings = new Map<string, ReadonlyMap<string, readonly Provider[]>>();

  constructor(view: ExpiryView, overdue: readonly Provider[]) {
    const since = overdue.reduce(
      (first, { silence }) => Math.min(first, silence?.heardAt ?? first),
      Infinity,
    );
    const hosts = new Set(
      overdue.flatMap(({ instance }) => view.withThoseOnIt(instance)).map(({ declared }) => declared.host),
    );
    this.#view = view;
    this.#byAddress = byAddress(view.registeredSince(since, hosts));
  }

  /** A node is lost if any of its services is. */
  haveTakenAddressOf({ instance }: Provider, silence: Silence): boolean {
    return this.#view.withThoseOnIt(instance).some((one) => this.#haveTaken(one, silence));
  }

  /**
   * A process that returns under new ids replaces only its instances of the same service. So its other services on that
   * port stay until they return too.
   */
  #haveTaken(instance: Instance, silence: Silence): boolean {
    if (instance.declared.port === 0) return false;
    const address = addressOf(instance.declared);
    return (this.#byAddress.get(address) ?? []).some((other) => {
      const { namespace, service, incarnation } = other.instance;
      const isNewer = incarnation > instance.incarnation && other.heardSince >= silence.heardAt;
      if (!isNewer || other.heardAt <= silence.missedAt) return false;
      if (namespace === instance.namespace && service === instance.service) return true;
      const siblings = once(this.#siblings, joinNames(namespace, service), () =>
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
