/** Sends fields in each protocol, whatever their values are. */

import { request } from "node:http";
import type { JuteWriter } from "../../../../src/base/lib/jute.ts";
import { NacosClient } from "../../../support/clients/nacos-client.ts";
import { ZooKeeperClient } from "../../../support/clients/zookeeper-client.ts";
import { textOf, type Field, type Fields } from "./variants.ts";

export type HttpPort = "native" | "consul" | "etcd" | "nacos";

/** One member, as its clients see it. */
export class Target {
  readonly ports: Readonly<Record<HttpPort | "zookeeper", number>>;
  readonly token: string;
  #nacos: NacosClient | null = null;
  #zooKeeper: ZooKeeperClient | null = null;

  constructor(ports: Target["ports"], token: string) {
    this.ports = ports;
    this.token = token;
  }

  get nacos(): NacosClient {
    if (this.#nacos !== null) return this.#nacos;
    this.#nacos = new NacosClient(this.ports.nacos + 1_000);
    this.#nacos.accessToken = this.token;
    this.#nacos.say("ConnectionSetupRequest", {});
    return this.#nacos;
  }

  /** A new session if the member has closed the last one. */
  async zooKeeper(): Promise<ZooKeeperClient> {
    if (this.#zooKeeper?.isClosed === false) return this.#zooKeeper;
    this.#zooKeeper = await new ZooKeeperClient(this.ports.zookeeper).start(40_000);
    return this.#zooKeeper.authenticate(`test:${this.token}`);
  }
}

export interface Reply {
  readonly isAccepted: boolean;
  readonly text: string;
}

export interface Write {
  /** For HTTP, the method and the path in the route table. */
  readonly title: string;
  /** Makes what the write needs, such as the instance that it changes. Resolves with valid fields. */
  readonly prepare: (at: Target) => Promise<Fields>;
  readonly send: (at: Target, fields: Fields) => Promise<Reply>;
}

/** Valid fields, or a function that gets them after other writes. */
type Prepared<Shape> = Shape | ((at: Target) => Promise<Shape>);

function preparing<Shape extends Fields>(given: Prepared<Shape>, before: readonly Write[]): Write["prepare"] {
  return async (at) => {
    for (const write of before) await sendValid(at, write);
    return typeof given === "function" ? given(at) : given;
  };
}

export async function sendValid(at: Target, write: Write): Promise<Reply> {
  return write.send(at, await write.prepare(at));
}

type HttpFields = {
  readonly names?: Fields;
  readonly query?: Fields;
  readonly headers?: Fields;
  readonly form?: Fields;
  readonly body?: Field;
};

/** `route`: such as `PUT /v1/kv/{key*}`. Of a stream, the reply has the first part. */
export function http(port: HttpPort, route: string, given: Prepared<HttpFields>, ...before: Write[]): Write {
  const [method, template = ""] = route.split(" ");
  const send = (
    at: Target,
    { names = {}, query = {}, headers = {}, form, body }: HttpFields,
  ): Promise<Reply> => {
    const path = template.replaceAll(/\{(\w+)\*?\}/g, (_, name: string) => escaped(names[name] ?? ""));
    const isStream = route.endsWith("/presence");
    const jsonType = isStream ? "application/x-ndjson" : "application/json";
    const options = {
      host: "127.0.0.1",
      port: at.ports[port],
      method,
      path: `${path}?${formOf(query)}`,
      headers: {
        ...Object.fromEntries(
          Object.entries(headers).map(([name, one]) => [escaped(name), escaped(one, /[^ -~]/g)]),
        ),
        authorization: `Bearer ${at.token}`,
        accessToken: at.token,
        "content-type": form === undefined ? jsonType : "application/x-www-form-urlencoded",
      },
    };
    const content = Buffer.from(form === undefined ? (body === undefined ? "" : textOf(body)) : formOf(form));
    const sent = isStream ? Buffer.concat([content, Buffer.from("\n")]) : content;
    return new Promise((resolve, reject) => {
      const outgoing = request(options, (response) => {
        let text = "";
        const end = (): void =>
          resolve({ isAccepted: response.statusCode! < 300 && !/"code":-/.test(text), text });
        response.setEncoding("utf8").on("error", reject).on("end", end);
        response.on("data", (chunk: string) => {
          text += chunk;
          if (!isStream) return;
          end();
          outgoing.destroy();
        });
      });
      outgoing.on("error", reject).setHeader("content-length", sent.length).end(sent);
    });
  };
  return { title: route, prepare: preparing(given, before), send };
}

/** Half a character becomes the three bytes that careless encoders write for it. */
function escaped(field: Field, unsafe = /[^\w.-]/g): string {
  return textOf(field).replaceAll(unsafe, (char) =>
    char.isWellFormed() ? encodeURIComponent(char) : "%ED%A0%BD",
  );
}

function formOf(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => `${escaped(name)}=${escaped(value)}`)
    .join("&");
}

export function nacosGrpc(type: string, given: Fields, ...before: Write[]): Write {
  const send = async (at: Target, fields: Fields): Promise<Reply> => {
    const [, response] = await at.nacos.ask(type, fields);
    return { isAccepted: response.resultCode === 200, text: JSON.stringify(response) };
  };
  return { title: type, prepare: preparing(given, before), send };
}

/** The fields of a ZooKeeper request, as texts and as integers of 32 bits. */
export interface JuteFields {
  readonly text: (name: string) => string;
  readonly int: (name: string) => number;
}

export function zooKeeper(
  operation: Parameters<ZooKeeperClient["ask"]>[0],
  given: Fields,
  write: (request: JuteWriter, fields: JuteFields) => JuteWriter,
  ...before: Write[]
): Write {
  const send = async (at: Target, fields: Fields): Promise<Reply> => {
    const text = (name: string): string => textOf(fields[name] ?? "");
    const int = (name: string): number => Math.min(Number(text(name)), 2 ** 31 - 1) | 0;
    const client = await at.zooKeeper();
    return client
      .ask(operation, (request) => write(request, { text, int }))
      .then(
        () => ({ isAccepted: true, text: "" }),
        (error: Error) => ({ isAccepted: false, text: error.message }),
      );
  };
  return { title: operation, prepare: preparing(given, before), send };
}
