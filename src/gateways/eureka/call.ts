/** Checks a request of a Eureka client before it is answered. The errors are those of the HTTP API. */

import type { Answer } from "../../ports/answer.ts";
import type { PathNames } from "../../ports/endpoint.ts";
import type { Exchange } from "../../ports/exchange.ts";
import type { Policy } from "../../serving/policy.ts";
import type { ServerState } from "../../ports/server-state.ts";
import { awaitLevel, openCall, type GatewayCall } from "../call.ts";

/** Eureka knows no namespaces. */
export const namespace = "default";

export type Handler = (call: GatewayCall) => Promise<Answer> | Answer;

export async function answerCall(
  server: ServerState,
  exchange: Exchange,
  { names, policy, handle }: { readonly names: PathNames; readonly policy: Policy; readonly handle: Handler },
): Promise<Answer> {
  const touched = { namespace, service: serviceOf(names) };
  const call = await openCall(server, exchange, { policy, names, touched });
  if (exchange.isRead) await awaitLevel(call, "local");
  return handle(call);
}

/**
 * Eureka writes names of applications in capital letters, and other protocols those of services in small ones.
 * Undefined: the path names none.
 */
export function serviceOf({ app }: PathNames): string | undefined {
  return app?.toLowerCase();
}
