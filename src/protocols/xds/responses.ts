/** Responses as they go over the connection. Streams that need the same response share it, so it is encoded once. */

import type { Caller, Core } from "../../serving/contract.ts";
import { frameOf, type Frame } from "../../serving/listeners/grpc/framing.ts";
import { discoveryResponse } from "./messages.ts";
import { typeUrls, type ResourceType } from "./resources.ts";

export interface EncodedResponse {
  /** The client acknowledges the response with it. */
  readonly nonce: string;
  readonly frame: Frame;
}

export class ResponseEncoder {
  readonly #own: Caller;
  #count = 0;

  constructor(core: Core) {
    this.#own = core.own;
  }

  /** The version of a response. All members count revisions alike. */
  get version(): string {
    const { member, view } = this.#own;
    return `${member.clusterId}:${view.revision}`;
  }

  encode(type: ResourceType, resources: readonly Uint8Array[]): EncodedResponse {
    this.#count += 1;
    const nonce = String(this.#count);
    const response = { versionInfo: this.version, resources, typeUrl: typeUrls[type], nonce };
    return { nonce, frame: frameOf(discoveryResponse.encode(response)) };
  }
}
