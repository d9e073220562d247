/** A client of Nacos' gRPC that sends exactly what a test says, and shows exactly what comes back. */

import { connect, type ClientHttp2Session, type ClientHttp2Stream } from "node:http2";
import { onTestFinished } from "vitest";
import { MessageReader } from "../../../src/serving/listeners/grpc/framing.ts";
import { withPrefix } from "./grpc-frame.ts";
import { fieldsOf, payload, typeOf } from "../../../src/protocols/nacos/grpc/payload.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- a test looks into it freely
export type Fields = any;

/** The type of a message, and its fields. */
export type Said = readonly [type: string, fields: Fields];

export class NacosSession {
  readonly #session: ClientHttp2Session;
  readonly #stream: ClientHttp2Stream;
  readonly #pushes: MessageReader<Said>;
  /** From logging in. */
  accessToken = "";
  userAgent: string | undefined;

  constructor(url: string) {
    this.#session = connect(url);
    this.#session.on("error", () => {});
    this.#stream = this.#open("/BiRequestStream/requestBiStream");
    this.#pushes = new MessageReader(this.#stream, Infinity, read);
  }

  /** On the stream: announces the client, and acknowledges what comes. */
  say(type: string, fields: object): void {
    this.#stream.write(withPrefix(this.#encode(type, fields)));
  }

  /** What the server says next on the stream. */
  async heard(): Promise<Said> {
    const { value } = await this.#pushes.next();
    if (value === undefined) throw new Error("the stream has ended");
    return value;
  }

  async ask(type: string, fields: object = {}): Promise<Said> {
    const stream = this.#open("/Request/request");
    stream.end(withPrefix(this.#encode(type, fields)));
    for await (const message of new MessageReader(stream, Infinity, read)) return message;
    throw new Error("there was no answer");
  }

  /** Ends the stream, and keeps the connection. */
  leave(): void {
    this.#stream.end();
  }

  /** As when its process is killed. */
  kill(): void {
    this.#session.destroy();
  }

  #encode(type: string, fields: object): Uint8Array {
    const headers = this.accessToken === "" ? [] : [{ key: "accessToken", value: this.accessToken }];
    return payload.encode({
      metadata: { type, headers },
      body: { value: Buffer.from(JSON.stringify(fields)) },
    });
  }

  #open(path: string): ClientHttp2Stream {
    const stream = this.#session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      "user-agent": this.userAgent,
      te: "trailers",
    });
    return stream.on("error", () => {});
  }
}

/** Disconnects when the test ends. */
export class NacosClient extends NacosSession {
  constructor(port: number) {
    super(`http://127.0.0.1:${port}`);
    onTestFinished(() => this.kill());
  }
}

function read(message: Uint8Array): Said {
  const said = payload.decode(message);
  return [typeOf(said), fieldsOf(said)];
}
