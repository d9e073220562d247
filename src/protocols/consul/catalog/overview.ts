/**
 * The nodes and the failing checks of the instances of all protocols. These lists are much shorter than the registry, and
 * most changes leave them alone.
 */

import { forEachInSteps, type Steps } from "../../../base/lib/steps.ts";
import type { Core } from "../../../serving/contract.ts";
import { keyText } from "../../../state/registry/data/registration.ts";
import { isNode, type Instance, type InstanceKey } from "../../../state/registry/model.ts";
import { CurrentIndex, type InstanceIndex } from "../../common/instance-feed.ts";
import { factsOf } from "../translation/facts.ts";
import { checksJson, describesNode, describeNodeAlike } from "../translation/instances.ts";

export const failingStatuses = ["warning", "critical"] as const;
export type FailingStatus = (typeof failingStatuses)[number];

/** Get it with `core.shared`. */
export class CurrentOverview extends CurrentIndex<Overview> {
  constructor(core: Core) {
    super(core, null, () => new Overview());
  }
}

/** The instances of one namespace on one node. */
interface Node {
  readonly instances: Set<Instance>;
  /** The best by `describesNode`, or one that is alike. Null after it has changed, until the next read. */
  describer: Instance | null;
  lastChange: number;
}

class Namespace {
  readonly nodes = new Map<string, Node>();
  readonly failing = { warning: new Set<Instance>(), critical: new Set<Instance>() };
  lastOfNodes = 0;
  lastOfFailing = 0;
}

/** What has one node name, in any case and in any namespace. */
interface Machine {
  instanceCount: number;
  /** Its registered nodes that have a failing check. */
  failingCount: number;
  lastChange: number;
}

/** Counts the changes of all overviews, so that one that is built again repeats no number. */
let changes = 0;

/** It has everything, whatever a token may see. */
export class Overview implements InstanceIndex {
  readonly #instances = new Map<string, Instance>();
  readonly #namespaces = new Map<string, Namespace>();
  readonly #machines = new Map<string, Machine>();
  #lastOnFailingNode = 0;

  /** The instances that show a check with this status, in no order. */
  failing(namespace: string, status: FailingStatus): Instance[] {
    return [...(this.#namespaces.get(namespace)?.failing[status] ?? [])];
  }

  on(namespace: string, node: string): Instance[] {
    return [...(this.#namespaces.get(namespace)?.nodes.get(node)?.instances ?? [])];
  }

  /** For each node, the instance that describes it, as of the call. */
  describers(namespace: string): Steps<Instance[]> {
    const known: Instance[] = [];
    const open: { node: Node; lastChange: number; instances: readonly Instance[] }[] = [];
    for (const node of this.#namespaces.get(namespace)?.nodes.values() ?? [])
      if (node.describer !== null) known.push(node.describer);
      else open.push({ node, lastChange: node.lastChange, instances: [...node.instances] });
    return (function* () {
      for (const { node, lastChange, instances } of open) {
        let best = instances[0]!;
        yield* forEachInSteps(instances, (one) => describesNode(one, best) && (best = one));
        if (node.lastChange === lastChange) node.describer = best;
        known.push(best);
        yield;
      }
      return known;
    })();
  }

  /** The last change that may have altered `describers`. */
  lastOfNodes(namespace: string): number {
    return this.#namespaces.get(namespace)?.lastOfNodes ?? 0;
  }

  /** The last change of an instance with a failing check. */
  lastOfFailing(namespace: string): number {
    return this.#namespaces.get(namespace)?.lastOfFailing ?? 0;
  }

  /** The last change of a registered node with a failing check, or of an instance on it. */
  get lastOnFailingNode(): number {
    return this.#lastOnFailingNode;
  }

  /** The last change of anything on this node. 0 if nothing is there. */
  lastOn(node: string): number {
    return this.#machines.get(node.toLowerCase())?.lastChange ?? 0;
  }

  put(instance: Instance): void {
    const isNodeUnchanged = this.#describesAsBefore(instance);
    const lastOfNodes = this.lastOfNodes(instance.namespace);
    this.delete(instance);
    const change = (changes += 1);
    this.#instances.set(keyText(instance), instance);
    const namespace = this.#namespaces.getOrInsertComputed(instance.namespace, () => new Namespace());
    const node = namespace.nodes.getOrInsertComputed(factsOf(instance).node, () => ({
      instances: new Set(),
      describer: instance,
      lastChange: change,
    }));
    node.instances.add(instance);
    node.lastChange = change;
    if (isNodeUnchanged || (node.describer !== null && describesNode(instance, node.describer)))
      node.describer = instance;
    if (isNodeUnchanged) namespace.lastOfNodes = lastOfNodes;
    else if (node.describer === null || node.describer === instance) namespace.lastOfNodes = change;
    let isFailing = false;
    for (const { Status } of checksJson(instance)) {
      if (Status === "passing") continue;
      namespace.failing[Status].add(instance);
      isFailing = true;
    }
    this.#count(instance, namespace, isFailing, 1);
  }

  delete(key: InstanceKey): void {
    const instance = this.#instances.get(keyText(key));
    if (instance === undefined) return;
    const change = (changes += 1);
    this.#instances.delete(keyText(key));
    const namespace = this.#namespaces.get(instance.namespace)!;
    const name = factsOf(instance).node;
    const node = namespace.nodes.get(name)!;
    node.instances.delete(instance);
    node.lastChange = change;
    if (node.describer === instance) node.describer = null;
    if (node.describer === null) namespace.lastOfNodes = change;
    if (node.instances.size === 0) namespace.nodes.delete(name);
    if (namespace.nodes.size === 0) this.#namespaces.delete(instance.namespace);
    const wasIn = failingStatuses.filter((status) => namespace.failing[status].delete(instance));
    this.#count(instance, namespace, wasIn.length > 0, -1);
  }

  /** Whether it replaces the describer of its node, and has changed only in what no node shows, such as its checks. */
  #describesAsBefore(instance: Instance): boolean {
    const before = this.#namespaces.get(instance.namespace)?.nodes.get(factsOf(instance).node)?.describer;
    const known = this.#instances.get(keyText(instance));
    return known !== undefined && known === before && describeNodeAlike(known, instance);
  }

  #count(instance: Instance, namespace: Namespace, isFailing: boolean, difference: 1 | -1): void {
    if (isFailing) namespace.lastOfFailing = changes;
    const isFailingNode = isFailing && isNode(instance);
    for (const name of machinesOf(instance)) {
      const machine = this.#machines.getOrInsertComputed(name, () => ({
        instanceCount: 0,
        failingCount: 0,
        lastChange: 0,
      }));
      machine.instanceCount += difference;
      machine.lastChange = changes;
      if (isFailingNode) machine.failingCount += difference;
      if (isFailingNode || machine.failingCount > 0) this.#lastOnFailingNode = changes;
      if (machine.instanceCount === 0) this.#machines.delete(name);
    }
  }
}

/** The names by which a read of a node can find this instance. They are mostly the same. */
function machinesOf(instance: Instance): ReadonlySet<string> {
  const names = [
    factsOf(instance).node,
    isNode(instance) ? instance.id : (instance.node ?? instance.declared.host),
  ];
  return new Set(names.map((name) => name.toLowerCase()));
}
