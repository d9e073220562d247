/** A request or a connection that has arrived, described without its transport. Each port makes these. */

import type { RateUsage } from "./overload/rate-limits.ts";
import type { Credentials } from "./tokens.ts";

/** The response or the connection. It closes when the client has its response, or has gone. */
export interface Output {
  readonly destroyed: boolean;
  /** Set to false, it makes an HTTP/1.1 response close its connection. */
  shouldKeepAlive?: boolean;
  on(event: "close", listener: () => void): unknown;
}

export interface IncomingRequest {
  /** The name of the gateway, or `native`. A label of metrics. */
  readonly protocol: string;
  /** The IP address of the client. */
  readonly address: string;
  readonly output: Output;
  /** Called only if a token is needed. */
  credentials(): Credentials;
  /** The request begins to wait. It gives back its slot among the requests, and its latency ends here. */
  park?(): void;
  /** Whether the client has given up. Default: `output.destroyed`. */
  isGone?(): boolean;
  /** For protocols that can tell a client how much of its rate limit is left. */
  reportRate?(usage: RateUsage): void;
}
