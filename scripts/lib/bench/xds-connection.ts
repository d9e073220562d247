// A gRPC program that follows one service through xDS, and acknowledges what it gets. It needs little processor time.

import { connect, type Socket } from "node:net";
import { discoveryRequest, discoveryResponse } from "../../../src/protocols/xds/messages.ts";
import { typeUrls } from "../../../src/protocols/xds/resources.ts";
import { streamPath } from "../../../src/protocols/xds/server.ts";
import { withPrefix } from "../../../test/support/clients/grpc-frame.ts";
import { callHeaders, connectionPreface, frame, frameTypes, MessageFrames } from "./http2-frames.ts";

export const resourceTypes = Object.values(typeUrls);

const opening = Buffer.concat([connectionPreface, callHeaders(1, streamPath)]);

function request(service: string, { typeUrl = "", nonce = "", versionInfo = "" }): Buffer {
  const node = { id: "bench", locality: { zone: "z1" } };
  const message = discoveryRequest.encode({
    typeUrl,
    resourceNames: [service],
    responseNonce: nonce,
    versionInfo,
    ...(nonce === "" && { node }),
  });
  return frame(frameTypes.data, 0, 1, withPrefix(message));
}

/** The last response and its acknowledgement: most programs get the same bytes. */
let last: { readonly response: Buffer; readonly acknowledgement: Buffer } = {
  response: Buffer.alloc(0),
  acknowledgement: Buffer.alloc(0),
};

function acknowledgementOf(service: string, response: Buffer): Buffer {
  if (!last.response.equals(response)) {
    const acknowledgement = request(service, discoveryResponse.decode(response));
    last = { response: Buffer.from(response), acknowledgement };
  }
  return last.acknowledgement;
}

export class XdsConnection {
  responses = 0;
  readonly #socket: Socket;

  /** `broke` is called if the connection or its stream ends, and not through `close`. */
  constructor(port: number, service: string, heard: (response: Buffer) => void, broke = (): void => {}) {
    this.#socket = connect({ host: "127.0.0.1", port, noDelay: true });
    const requests = resourceTypes.map((typeUrl) => request(service, { typeUrl }));
    this.#socket.write(Buffer.concat([opening, ...requests]));
    const frames = new MessageFrames(
      (_, response) => {
        this.responses += 1;
        heard(response);
        this.#socket.write(acknowledgementOf(service, response));
      },
      () => this.#socket.destroy(),
    );
    this.#socket.on("data", (chunk: Buffer) => frames.take(chunk));
    this.#socket.on("error", () => {}).on("close", broke);
  }

  close(): void {
    this.#socket.removeAllListeners("close").destroy();
  }
}
