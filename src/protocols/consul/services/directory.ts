/**
 * Finds services and checks by their node and id, because Consul's requests often name no service. It reads the
 * registry's events when it is asked, so no request scans the registry, and nothing runs while entries are applied.
 */

import { isCopy } from "../../../base/lib/link-marks.ts";
import { MultiMap } from "../../../base/lib/multi-map.ts";
import { joinNames } from "../../../base/lib/names.ts";
import { isLoopback } from "../../../base/net/ip-address.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import { isNode, type Instance, type InstanceKey } from "../../../state/registry/model.ts";
import type { Core } from "../../../serving/contract.ts";
import { CurrentIndex, type InstanceIndex } from "../../common/instance-feed.ts";
import { factsOf, isOfConsul } from "../translation/facts.ts";
import { RemovedIndex } from "./removed-index.ts";

export type Kind = "service" | "check";

/** In place of a node, for the ids that any machine may use. */
export const anyNode = "";

/** It has what was registered through Consul's API, whatever a token may see. Get it with `core.shared`. */
export class Directory {
  readonly #index: CurrentIndex<InstanceIndex>;
  readonly #byKey = new Map<string, Instance>();
  /** By the names from `namesOf`. Several services of one machine may use the same check id. */
  readonly #byName = new MultiMap<Instance>();
  /** The services and the node itself, by the name of the node in lower case. */
  readonly #byNode = new Map<string, Set<Instance>>();
  readonly #byLogin = new MultiMap<Instance>();
  readonly #removed: RemovedIndex;
  #failures = 0;

  constructor(core: Core) {
    this.#removed = new RemovedIndex(core, (instance) =>
      isOfConsul(instance) ? [...namesOf(instance), nameOfNode(factsOf(instance).node)] : [],
    );
    this.#index = new CurrentIndex(core, null, () => {
      for (const map of [this.#byKey, this.#byName, this.#byNode, this.#byLogin]) map.clear();
      this.#removed.rebuild();
      this.#failures += 1;
      return {
        put: (instance) => this.#replace(instance, instance),
        delete: (key) => this.#replace(key, null),
      };
    });
  }

  /** A request waits for this first, so that the other methods are quick. */
  catchUp(): Promise<void> {
    return this.#index.catchUp();
  }

  /** The revision of the last change of any service. Changes of keys do not count. */
  get servicesRevision(): number {
    return this.#index.servicesRevision;
  }

  /** Grows whenever a check may have become critical, or was removed. */
  get failures(): number {
    this.#index.now();
    return this.#failures;
  }

  /** The services that have this id, or the services and nodes that have a check with it. */
  find(kind: Kind, namespace: string, node: string, id: string): readonly Instance[] {
    this.#index.now();
    return this.#byName.get(joinNames(kind, namespace, node.toLowerCase(), id));
  }

  /** Like `find`, among the services that were removed for silence. */
  findRemoved(kind: Kind, namespace: string, node: string, id: string): readonly Instance[] {
    this.#index.now();
    return this.#removed.get(joinNames(kind, namespace, node.toLowerCase(), id));
  }

  removedOn(node: string): readonly Instance[] {
    this.#index.now();
    return this.#removed.get(nameOfNode(node));
  }

  /** In all namespaces, with the node itself if it is registered. */
  on(node: string): Iterable<Instance> {
    this.#index.now();
    return this.#byNode.get(node.toLowerCase()) ?? [];
  }

  /** The name of a node as it was registered; null if nothing was registered there. */
  spelling(node: string): string | null {
    const [first] = this.on(node);
    return first === undefined ? null : factsOf(first).node;
  }

  /** Whether a service was registered with the login that has this `loginId`. */
  hasLogin(id: string): boolean {
    this.#index.now();
    return this.#byLogin.get(id).length > 0;
  }

  #replace(key: InstanceKey, instance: Instance | null): void {
    const known = this.#byKey.get(keyText(key));
    if (known !== undefined) {
      this.#delete(known);
      const stillGood = instance === null ? [] : goodChecks(instance);
      if (goodChecks(known).some((id) => !stillGood.includes(id))) this.#failures += 1;
    }
    if (instance !== null) this.#add(instance);
    else this.#removed.noteRemoval(key);
  }

  #add(instance: Instance): void {
    if (!isOfConsul(instance) || isCopy(instance.declared.metadata)) return;
    this.#byKey.set(keyText(instance), instance);
    for (const name of namesOf(instance)) this.#byName.add(name, instance);
    const { login } = factsOf(instance);
    if (login !== undefined) this.#byLogin.add(login, instance);
    const node = factsOf(instance).node.toLowerCase();
    this.#byNode.getOrInsertComputed(node, () => new Set()).add(instance);
  }

  #delete(known: Instance): void {
    this.#byKey.delete(keyText(known));
    for (const name of namesOf(known)) this.#byName.delete(name, known);
    const { login } = factsOf(known);
    if (login !== undefined) this.#byLogin.delete(login, known);
    const node = factsOf(known).node.toLowerCase();
    const neighbours = this.#byNode.get(node);
    neighbours?.delete(known);
    if (neighbours?.size === 0) this.#byNode.delete(node);
  }
}

function goodChecks(instance: Instance): string[] {
  return instance.checks.flatMap(({ definition, result }) =>
    result.status === "critical" ? [] : definition.id,
  );
}

function nameOfNode(node: string): string {
  return joinNames("node", node.toLowerCase());
}

function namesOf(instance: Instance): string[] {
  const { id, node } = factsOf(instance);
  const checks = instance.checks.map(({ definition }) => definition.id);
  const on = (place: string, checkIds: readonly string[]): string[] => [
    ...(isNode(instance) ? [] : [joinNames("service", instance.namespace, place, id)]),
    ...checkIds.map((check) => joinNames("check", instance.namespace, place, check)),
  ];
  const own = on(node.toLowerCase(), checks);
  if (!isFromElsewhere(instance)) return own;
  const unique = checks.filter((check) => check.includes(id));
  return [...own, ...on(anyNode, unique)];
}

/**
 * Whether an agent's service was registered from another address than its own, under an id of its own. Its client may
 * be behind a load balancer or NAT, so its next request may come from yet another address.
 */
function isFromElsewhere(instance: Instance): boolean {
  const { id, node, isAtNode, isExternal, isOfAgent } = factsOf(instance);
  if (isOfAgent) return false;
  const { host } = instance.declared;
  return (
    instance.id === id && !isAtNode && !isExternal && !isNode(instance) && host !== node && !isLoopback(host)
  );
}
