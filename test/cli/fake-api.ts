/** A member's HTTP API with answers that a test has written down; remembers what it was asked. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import { freePorts } from "../support/machine/free-ports.ts";

export interface FakeAnswer {
  readonly status?: number;
  readonly body?: unknown;
  /** How old the answer says it may be. */
  readonly staleMs?: number;
  /** Cut the connection, or say nothing at all, instead of answering. */
  readonly instead?: "break" | "hang";
}

export interface FakeApi {
  readonly url: string;
  /** As "METHOD path body", in order; without the time that a member is given. */
  readonly asked: readonly string[];
  /** The same without reads: on a slow machine, a command that waits also asks how the members are. */
  readonly writes: readonly string[];
  /** The Idempotency-Key of each; empty for none. */
  readonly keys: readonly string[];
}

/** `answer`: for "METHOD path", and how often that was asked before. */
export async function fakeApi(answer: (question: string, times: number) => FakeAnswer): Promise<FakeApi> {
  const asked: string[] = [];
  const writes: string[] = [];
  const keys: string[] = [];
  const times = new Map<string, number>();
  const server = createServer((request, response) => {
    let text = "";
    request.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    request.on("end", () => {
      const path = (request.url ?? "").replace(/[?&]timeoutMs=\d+$/, "");
      const question = `${request.method} ${path}`;
      const whole = text === "" ? question : `${question} ${text}`;
      asked.push(whole);
      if (request.method !== "GET") writes.push(whole);
      keys.push(String(request.headers["idempotency-key"] ?? ""));
      const before = times.get(question) ?? 0;
      times.set(question, before + 1);
      const { status = 200, body = {}, staleMs = 0, instead } = answer(question, before);
      if (instead === "break") return void request.socket.destroy();
      if (instead === "hang") return;
      response.writeHead(status, {
        "content-type": "application/json",
        "rollcall-stale-ms": String(staleMs),
      });
      response.end(typeof body === "string" ? body : JSON.stringify(body));
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked, writes, keys };
}

/** The URL of a port on which nobody answers. */
export async function nobody(): Promise<string> {
  const [port] = await freePorts(1);
  return `http://127.0.0.1:${port}`;
}
