/** The port for clients of xDS. */

import type { ProtocolServer } from "../../serving/listeners/acceptor.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import { Feeds } from "../../serving/follow/feeds.ts";
import type { Policy } from "../../serving/policy.ts";
import { memoize } from "../../base/text/memoize.ts";
import { streaming } from "../../serving/listeners/grpc/method.ts";
import type { Message } from "../../serving/listeners/grpc/protobuf.ts";
import { grpcServer } from "../../serving/listeners/grpc/server.ts";
import { Assignments } from "./assignments.ts";
import { discoveryRequest, discoveryResponse } from "./messages.ts";
import { discover, type XdsFeeds } from "./stream.ts";

export const streamPath = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources";

/** The token is in the first message, so it is checked there. */
const connect: Policy = { right: "open", scope: "nothing", priority: "read", shows: "nothing" };

/** Programs that follow the same service send the same bytes. These are decoded once. */
function remembered<Value>(type: Message<Value>): Message<Value> {
  const decode = memoize((text) => type.decode(Buffer.from(text, "latin1")));
  return { ...type, decode: (bytes) => decode(Buffer.from(bytes).toString("latin1")) };
}

export function xdsServer(shared: SharedServer): ProtocolServer {
  const { core } = shared;
  const feeds: XdsFeeds = { assignments: new Assignments(core), services: new Feeds() };
  const stream = streaming(connect, remembered(discoveryRequest), discoveryResponse, (call, opened) =>
    discover(feeds, call, opened),
  );
  return grpcServer(shared, { methods: new Map([[streamPath, stream]]) });
}
