/** What a call through the proxy has in every version of HTTP. */

import type { Answer, Exchange, Sendable } from "../client/calls/sendable.ts";
import type { Instances } from "./instances.ts";

/** The port at which a call has arrived. */
export interface Entrance {
  readonly service: string;
  readonly port: number;
  readonly instances: Instances;
  /** Reports a call that has failed after the headers of its response. `url`: of the instance. */
  readonly failedLate: (url: string) => void;
}

export abstract class ProxiedCall<Response extends Answer> implements Sendable<Response> {
  abstract readonly method: string;
  abstract readonly path: string;
  abstract readonly isKept: boolean;
  abstract readonly isIntact: boolean;
  readonly #exchanges: Exchange<Response>[] = [];
  #isAbandoned = false;
  /** Made on demand, because few calls need it. */
  #abandoned: AbortController | undefined;

  protected abstract open(url: string): Exchange<Response>;

  get signal(): AbortSignal {
    return this.#isAbandoned ? AbortSignal.abort() : (this.#abandoned ??= new AbortController()).signal;
  }

  send(url: string): Exchange<Response> {
    try {
      const exchange = this.open(url);
      this.#exchanges.push(exchange);
      return exchange;
    } catch (error) {
      // A listed address may be no valid URL, such as one of IPv6 with a zone.
      const judge = () => ({ outcome: "unanswered", wasNeverSent: true }) as const;
      return { response: Promise.reject(error as Error), isConnecting: true, abort: () => {}, judge };
    }
  }

  /** The caller wants no more of the response. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#abandoned?.abort();
    for (const exchange of this.#exchanges) exchange.abort();
  }
}

/** Whether the caller has named the proxy itself. A server in front passes on the name that its own caller has used. */
export function isOwnHost(host: string | undefined, { port }: Entrance): boolean {
  return host !== undefined && (port === 80 ? !/:\d+$/.test(host) : host.endsWith(`:${port}`));
}
