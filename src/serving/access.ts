/** LEGACY: what gateways used before `Caller`. This file goes when the last of them has moved. */

import type { IncomingMessage } from "node:http";
import { credentialsOf } from "../ports/credentials.ts";
import type { AccessRight, AccessToken } from "../lib/access-token.ts";
import type { Caller, Core } from "./contract.ts";
import type { Policy, Scope } from "./policy.ts";
import { clusterResource, serviceResource } from "./rights.ts";

interface TouchedService {
  readonly namespace: string;
  readonly service: string;
  readonly isPrefix?: boolean;
}

/** @deprecated Use `Caller`. */
export interface Grant {
  readonly by: string | null;
  readonly token: AccessToken | null;
  readonly isLimited: boolean;
  mustHave(right: AccessRight): void;
  mustReach(touched: readonly TouchedService[]): void;
  mustReachEverything(): void;
}

export function grantOf(caller: Caller): Grant {
  const isOpen = caller.identity.token === null;
  return {
    by: caller.name,
    token: caller.identity.token,
    isLimited: !isOpen && caller.rights.isLimited,
    mustHave: (right) => {
      if (!isOpen && !caller.rights.has(right, null)) caller.must(right, clusterResource);
    },
    mustReach: (touched) => {
      if (!isOpen) for (const one of touched) caller.must("see", serviceResource(one));
    },
    mustReachEverything: () => {
      if (!isOpen) caller.must("see", clusterResource);
    },
  };
}

/** @deprecated Use `Core.admit`. */
export class Access {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  get isOpen(): boolean {
    return !this.#core.hasTokens;
  }

  grant({ headers, socket }: Pick<IncomingMessage, "headers" | "socket">, policy: Policy): Grant {
    const credentials = () => credentialsOf(socket, headers.authorization);
    const arrival = { protocol: "", address: socket.remoteAddress ?? "", output: socket, credentials };
    return grantOf(this.#core.identify(arrival, { ...policy, priority: "high" }));
  }
}

/** @deprecated `Caller` checks what is read and written. */
export function checkScope(grant: Grant, scope: Scope, named: Readonly<Record<string, unknown>>): void {
  if (scope === "nothing" || scope === "services in body") return;
  if (!scope.startsWith("service")) return grant.mustReachEverything();
  const [namespace = ""] = textsIn(named["namespace"]);
  const touched = [...textsIn(named["service"]), ...textsIn(named["prefix"])].map((service) => ({
    namespace,
    service,
  }));
  grant.mustReach(touched.length > 0 ? touched : [{ namespace, service: "" }]);
}

function textsIn(value: unknown): string[] {
  return [value].flat().filter((one) => typeof one === "string");
}
