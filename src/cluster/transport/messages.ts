/**
 * The routes for Raft messages: a peer opens a stream for ours (`GET /peer/stream`), or sends its own (`POST
 * /peer/messages`).
 */

import { DecodeError } from "../../base/lib/message-pack.ts";
import type { PeerExchange } from "./exchange.ts";
import type { Refusal } from "./handshake.ts";
import { streamPath } from "./incoming-stream.ts";
import type { TransportLimits } from "./limits.ts";
import { channels } from "./outgoing-channel.ts";
import { messagesPath, type PeerLink } from "./peer-link.ts";
import type { PeerRoute } from "./peer-server.ts";
import { decodeFrames, frameHeaderBytes } from "./wire/frames.ts";

const notReady: Refusal = {
  status: 503,
  code: "not_ready",
  detail:
    "it takes no messages: it is starting or stopping, or has too many connections from unknown members",
};

/** `link`: the link to a member; null while this member takes no messages from it. */
export function messageRoutes(
  limits: TransportLimits,
  link: (id: string) => PeerLink | null,
): readonly PeerRoute[] {
  const openStream = (exchange: PeerExchange): void => {
    const name = exchange.query.get("channel");
    const channel = channels.find((one) => one === name);
    if (channel === undefined) {
      const detail = `the channel of a stream must be one of ${channels.join(", ")}`;
      return exchange.refuse({ status: 400, code: "malformed", detail });
    }
    const peer = link(exchange.asker.id);
    if (peer === null) return exchange.refuse(notReady);
    // The stream ends with its connection, so it needs no chunks. They would make each message a sixth dearer.
    exchange.response.useChunkedEncodingByDefault = false;
    peer.attach(channel, exchange.begin(), exchange.asker, exchange.protocol);
  };

  const takeMessages = (exchange: PeerExchange): void => {
    const bytesMax = limits.frameBytesMax + frameHeaderBytes;
    exchange.readBody({ bytesMax, timeoutMs: limits.bodyTimeoutMs }, (body) => {
      const peer = link(exchange.asker.id);
      if (peer === null) return exchange.refuse(notReady);
      peer.wake();
      try {
        for (const frame of decodeFrames(body, limits.frameBytesMax)) peer.receive(frame, null);
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        const detail = `a message cannot be read: ${error.message}`;
        return exchange.refuse({ status: 400, code: "malformed", detail });
      }
      exchange.endEmpty();
    });
  };

  return [
    { method: "GET", path: streamPath, sameCluster: true, handle: openStream },
    { method: "POST", path: messagesPath, sameCluster: true, handle: takeMessages },
  ];
}
