/** A client of xDS that sends exactly what a test says, and shows what comes back. */

import { connect } from "node:http2";
import { onTestFinished } from "vitest";
import * as of from "../../../src/protocols/xds/messages.ts";
import { typeUrls } from "../../../src/protocols/xds/resources.ts";
import { streamPath } from "../../../src/protocols/xds/server.ts";
import type { Message, Sendable } from "../../../src/serving/listeners/grpc/protobuf.ts";
import { EtcdStream } from "./etcd-client.ts";

export type ResourceType = keyof typeof typeUrls;

const messages = {
  listener: of.listener,
  route: of.routeConfiguration,
  cluster: of.cluster,
  endpoints: of.clusterLoadAssignment,
} as const;

export interface Answer {
  readonly type: string;
  readonly version: string;
  readonly nonce: string;
  /** As Envoy's documentation writes them, without what has its default value. */
  readonly resources: readonly unknown[];
}

export class XdsClient {
  readonly #stream: EtcdStream<of.DiscoveryRequest, of.DiscoveryResponse>;
  #node: object | null;

  /** Disconnects when the test ends. */
  constructor(
    port: number,
    node: { readonly zone?: string; readonly token?: string; readonly namespace?: string } = {},
  ) {
    const session = connect(`http://127.0.0.1:${port}`);
    session.on("error", () => {});
    onTestFinished(() => session.destroy());
    const stream = session.request({
      ":method": "POST",
      ":path": streamPath,
      "content-type": "application/grpc",
      te: "trailers",
    });
    this.#stream = new EtcdStream(stream, of.discoveryRequest, of.discoveryResponse);
    const { zone = "", ...metadata } = node;
    const fields = Object.entries(metadata).map(([key, text]) => ({ key, value: { text } }));
    this.#node = { id: "test", locality: { zone }, metadata: { fields } };
  }

  /** The first request has the node, as those of gRPC. */
  ask(type: ResourceType, names: readonly string[], { version = "", nonce = "", refusal = "" } = {}): void {
    this.#stream.send({
      node: this.#node,
      typeUrl: typeUrls[type],
      resourceNames: names,
      versionInfo: version,
      responseNonce: nonce,
      errorDetail: refusal === "" ? null : { code: 3, message: refusal },
    });
    this.#node = null;
  }

  end(): void {
    this.#stream.end();
  }

  /** Rejects with an EtcdError if the stream has ended with an error. */
  async next(): Promise<Answer> {
    const { typeUrl, versionInfo: version, nonce, resources } = await this.#stream.next();
    const [type] = Object.entries(typeUrls).find(([, url]) => url === typeUrl)!;
    const message = messages[type as ResourceType] as Message<unknown>;
    const shown = resources.map((resource) =>
      message.toJson(message.decode(of.any.decode(resource).value) as Sendable<unknown>),
    );
    return { type, version, nonce, resources: shown };
  }

  /** The same, and acknowledges it. */
  async take(names: readonly string[]): Promise<Answer> {
    const answer = await this.next();
    this.ask(answer.type as ResourceType, names, answer);
    return answer;
  }
}
