/** The addresses of Consul's nodes by their names, which DNS asks for in any case. */

import { nodesPlace, type Instance, type InstanceKey } from "../../state/registry/model.ts";
import type { Core } from "../../serving/contract.ts";
import { InstanceFeed, type InstanceIndex } from "../common/instance-feed.ts";

class NodeHosts implements InstanceIndex {
  /** By the name in lower case, and then as it was registered. */
  readonly #hosts = new Map<string, Map<string, string>>();

  hostOf(name: string): string | null {
    const spellings = this.#hosts.get(name.toLowerCase());
    return spellings?.get(name) ?? spellings?.values().next().value ?? null;
  }

  put({ service, id, declared }: Instance): void {
    if (service !== nodesPlace.service) return;
    const spellings = this.#hosts.get(id.toLowerCase()) ?? new Map<string, string>();
    this.#hosts.set(id.toLowerCase(), spellings.set(id, declared.host));
  }

  delete({ service, id }: InstanceKey): void {
    const spellings = service === nodesPlace.service ? this.#hosts.get(id.toLowerCase()) : undefined;
    spellings?.delete(id);
    if (spellings?.size === 0) this.#hosts.delete(id.toLowerCase());
  }
}

class NodesFeed extends InstanceFeed<NodeHosts> {
  constructor(core: Core) {
    super(core, () => new NodeHosts());
  }
}

/** Null if no node has this name. */
export async function hostOfRegisteredNode(core: Core, name: string): Promise<string | null> {
  await core.shared(NodesFeed).catchUp(nodesPlace.namespace);
  return core.shared(NodesFeed).indexOf(nodesPlace.namespace).hostOf(name);
}
