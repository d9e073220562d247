/** An instance of a gRPC service, for the programs that find it through xDS. */

import { createServer, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import { Responder } from "../../../src/serving/listeners/grpc/framing.ts";
import { message, text } from "../../../src/serving/listeners/grpc/protobuf.ts";

const answer = message({ name: [1, text] });

export interface Provider {
  readonly port: number;
  calls: number;
  /** Finishes the calls that it has, as a program does at SIGTERM. */
  stop(): void;
  kill(): void;
}

/** Answers every call over gRPC with its name. */
export async function provide(name: string, onCall?: () => void): Promise<Provider> {
  const server = createServer();
  const sessions = new Set<ServerHttp2Session>();
  server.on("session", (session) => sessions.add(session));
  server.on("stream", (stream: ServerHttp2Stream) => {
    const responder = new Responder(stream);
    responder.send(answer.encode({ name }));
    responder.end(null);
    provider.calls += 1;
    onCall?.();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const stop = (): void => {
    server.close();
    for (const session of sessions) session.close();
  };
  const kill = (): void => {
    server.close();
    for (const session of sessions) session.destroy();
  };
  onTestFinished(kill);
  const provider = { port: (server.address() as AddressInfo).port, calls: 0, stop, kill };
  return provider;
}
