/** The endpoints of labelled Kubernetes Services, as instances. Kubernetes gives each slice the labels of its Service. */

import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { joinNames } from "../../base/lib/names.ts";
import type { InstanceEntry, LinkedInstance } from "../instances.ts";
import type { Remote } from "../remote.ts";
import { digestOf, type Listener, type Source } from "../side.ts";
import { KubernetesApi, labels, manager, type Slice } from "./kubernetes-api.ts";

/** On a Service with several ports: the port that gets the name of the Service itself. */
const mainPortLabel = "rollcall-port";

export class KubernetesImport implements Source<LinkedInstance> {
  readonly name = "kubernetes";
  readonly durability = "authoritative";
  readonly #api: KubernetesApi;
  readonly #selector: string;

  constructor(remote: Remote, selector: string) {
    this.#api = new KubernetesApi(remote);
    this.#selector = `${selector},${labels.service},${labels.managedBy}!=${manager}`;
  }

  follow(listener: Listener<LinkedInstance>, signal: AbortSignal): Promise<void> {
    return this.#api.follow(this.#selector, entriesOf, listener, signal);
  }

  missingRights(signal: AbortSignal): Promise<readonly string[]> {
    return this.#api.doubtsAboutNamespace(signal);
  }

  close(): void {
    this.#api.http.close();
  }
}

function entriesOf(name: string, slices: readonly Slice[]): readonly InstanceEntry[] {
  const portNames = new Set(slices.flatMap(({ ports }) => ports.map((port) => port.name)));
  const entries = new Map<string, InstanceEntry>();
  for (const { metadata, ports, endpoints } of slices) {
    for (const { name: portName, port, appProtocol } of ports) {
      const isMain = !portName || portName === metadata.labels[mainPortLabel] || portNames.size === 1;
      const service = isMain ? name : `${name}-${portName}`;
      for (const {
        addresses: [host],
        conditions,
        targetRef,
        zone,
      } of endpoints) {
        if (host === undefined || typeof port !== "number") continue;
        const value: LinkedInstance = {
          service,
          id: hostAndPort({ host, port }),
          host,
          port,
          scheme: /^[a-z][a-z0-9]*$/.test(appProtocol ?? "") ? appProtocol! : undefined,
          zone: zone || undefined,
          weight: 1,
          tags: [],
          metadata: targetRef?.name ? { pod: targetRef.name } : {},
          // An endpoint without conditions is ready.
          status: conditions?.terminating === true ? "draining" : conditions?.ready === false ? "down" : "up",
        };
        // The port `admin` of `api` and the Service `api-admin` may have the same pods, and must not remove each other.
        const id = joinNames(isMain ? name : `${name}:${portName}`, value.id);
        if (entries.get(id)?.value.status !== "up")
          entries.set(id, { id, value, owner: "original", digest: "", version: digestOf(value) });
      }
    }
  }
  return [...entries.values()];
}
