// The connections of one simulated agent. With `node:http` and the real failover, 2,000 agents in one process would be
// slower than the members. It takes the next member when a connection breaks, and sends no probes.

import { connect, type Socket } from "node:net";
import { NoResponse, type MemberRequest, type MemberResponse } from "../../../src/agent/forward/contract.ts";

export class AgentWire {
  readonly #ports: readonly number[];
  readonly #idle = new Set<Socket>();
  #turn: number;

  constructor(ports: readonly number[], first: number) {
    this.#ports = ports;
    this.#turn = first;
  }

  send({ method, path, headers = {}, body = "" }: MemberRequest): Promise<MemberResponse> {
    const [socket = this.#connect()] = this.#idle;
    this.#idle.delete(socket);
    const lines = Object.entries({ ...headers, host: "127.0.0.1", "content-length": body.length });
    socket.write(
      `${method} ${path} HTTP/1.1\r\n${lines.map((line) => line.join(": ")).join("\r\n")}\r\n\r\n${body.toString()}`,
    );
    return new Promise((resolve, reject) => {
      let text = "";
      const fail = (): void => {
        this.#turn += 1;
        reject(new NoResponse("The connection broke."));
      };
      const take = (chunk: string): void => {
        text += chunk;
        const start = text.indexOf("\r\n\r\n") + 4;
        if (start < 4 || text.length < start + Number(/Content-Length: (\d+)/.exec(text)?.[1])) return;
        this.#idle.add(socket.off("data", take).off("close", fail));
        resolve({ status: Number(text.slice(9, 12)), headers: {}, body: Buffer.from(text.slice(start)) });
      };
      socket.on("data", take).on("close", fail);
    });
  }

  close(): void {
    for (const socket of this.#idle) socket.destroy();
  }

  #connect(): Socket {
    const socket = connect({
      host: "127.0.0.1",
      port: this.#ports[this.#turn % this.#ports.length]!,
      noDelay: true,
    });
    return socket
      .setEncoding("latin1")
      .on("error", () => {})
      .on("close", () => this.#idle.delete(socket));
  }
}
