/** Answers as they go over the connection. Streams that need the same share one, so it is encoded once. */

import type { RunningMember } from "../../ports/server-state.ts";
import { withPrefix } from "../grpc/framing.ts";
import { discoveryResponse } from "./messages.ts";
import { typeUrls, type ResourceType } from "./resources.ts";

export interface Answer {
  /** The client acknowledges the answer with it. */
  readonly nonce: string;
  readonly frame: Buffer;
}

export class Answers {
  #count = 0;

  /** The version is the revision of the registry, which all members count alike. */
  encode(
    { member: { clusterId, registry } }: Pick<RunningMember, "member">,
    type: ResourceType,
    resources: readonly Uint8Array[],
  ): Answer {
    this.#count += 1;
    const nonce = String(this.#count);
    const versionInfo = `${clusterId}:${registry.revision}`;
    const response = { versionInfo, resources, typeUrl: typeUrls[type], nonce };
    return { nonce, frame: withPrefix(discoveryResponse.encode(response)) };
  }
}
