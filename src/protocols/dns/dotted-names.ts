/** The ends of the names with dots: `api` for the service `pay.api`, or `example.com` and `com` for a node. */

import type { Core } from "../../serving/contract.ts";
import { nodesPlace, type InstanceKey } from "../../state/registry/model.ts";
import { InstanceFeed, type InstanceIndex } from "../common/instance-feed.ts";

class Ends implements InstanceIndex {
  /** For each end in lower case, the instances that have it, with their services. */
  readonly users = new Map<string, Map<string, string>>();

  put(key: InstanceKey): void {
    for (const end of endsOf(key))
      this.users.getOrInsertComputed(end, () => new Map()).set(userOf(key), key.service);
  }

  delete(key: InstanceKey): void {
    for (const end of endsOf(key)) {
      this.users.get(end)?.delete(userOf(key));
      if (this.users.get(end)?.size === 0) this.users.delete(end);
    }
  }
}

function endsOf({ namespace, service, id }: InstanceKey): readonly string[] {
  const isNode = namespace === nodesPlace.namespace && service === nodesPlace.service;
  const labels = (isNode ? id : service).toLowerCase().split(".");
  return labels.slice(1).map((_, i) => labels.slice(i + 1).join("."));
}

function userOf({ service, id }: InstanceKey): string {
  return `${service} ${id}`;
}

class EndsFeed extends InstanceFeed<Ends> {
  constructor(core: Core) {
    super(core, () => new Ends());
  }
}

export async function endsAName(
  core: Core,
  namespace: string,
  end: string,
  isShown: (service: string) => boolean,
): Promise<boolean> {
  await core.shared(EndsFeed).catchUp(namespace);
  const users = core.shared(EndsFeed).indexOf(namespace).users.get(end.toLowerCase());
  return users?.values().some(isShown) ?? false;
}
