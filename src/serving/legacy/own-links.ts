/**
 * In earlier releases a grant such as `services:shop-` also covered the records of the link `shop-consul`. A token that
 * has created a link in this way keeps its rights on the records of that link, until the link is removed.
 */

import { recordId } from "../../api/diagnosis/links.ts";
import { coversName, type Grant } from "../../base/lib/access-token.ts";
import { linksNamespace, servicesOfLink } from "../../base/lib/link-marks.ts";
import type { MachineView } from "../../state/machine/view.ts";
import type { Identity } from "../access/identity.ts";
import { Rights, serviceResource } from "../access/rights.ts";

export class OwnLinks {
  #revision = -1;
  /** The names of links, by the token that has created their record. */
  #byOwner: ReadonlyMap<string | null, readonly string[]> = new Map();
  readonly #extended = new WeakMap<Identity, { readonly links: string; readonly identity: Identity }>();

  /** `owner`: the name under which the token owns things. */
  addTo(identity: Identity, owner: string, registry: MachineView): Identity {
    const links = this.#linksIn(registry).get(owner);
    if (links === undefined) return identity;
    const known = this.#extended.get(identity);
    if (known?.links === links.join()) return known.identity;
    const { rights } = identity;
    const added = links.flatMap(servicesOfLink).flatMap((service) => formerGrants(rights, service));
    const extended =
      added.length === 0
        ? identity
        : { ...identity, rights: new Rights([...rights.grants, ...added], rights.defaultNamespace) };
    this.#extended.set(identity, { links: links.join(), identity: extended });
    return extended;
  }

  #linksIn(registry: MachineView): ReadonlyMap<string | null, readonly string[]> {
    if (registry.revision !== this.#revision) {
      this.#revision = registry.revision;
      this.#byOwner = Map.groupBy(
        registry.services(linksNamespace).flatMap(({ name }) => (name.includes(":") ? [] : name)),
        (service) => registry.ownerOf({ namespace: linksNamespace, service, id: recordId }),
      );
    }
    return this.#byOwner;
  }
}

function formerGrants(rights: Rights, service: string): readonly Grant[] {
  const resource = serviceResource({ namespace: linksNamespace, service });
  return rights.grants
    .filter((grant) => grant.on === "services" && grant.namespace === null && coversName(grant, resource))
    .filter(({ right }) => !rights.may(right, resource))
    .map((grant) => ({ ...grant, namespace: linksNamespace, prefix: service, isExact: true }));
}
