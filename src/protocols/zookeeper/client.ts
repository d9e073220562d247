/** The client of a request. A node is several keys, so this gateway checks the rights on nodes by itself. */

import type { MachineView } from "../../state/machine/view.ts";
import type { Caller } from "../../serving/contract.ts";
import type { Identities } from "./access-lists.ts";

export interface Client {
  readonly caller: Caller;
  /** Not limited by the token. `node-rights.ts` has the checks. */
  readonly registry: MachineView;
  readonly session: { readonly name: string; readonly resumed: number };
  readonly identities: Identities;
}

export function clientOf(caller: Caller, session: Client["session"], identities: Identities): Client {
  return { caller, registry: unscopedView(caller), session, identities };
}

/** All keys of all nodes, whatever the token. */
export function unscopedView(caller: Caller): MachineView {
  return caller.core.own.view;
}

/** For a write whose nodes `node-rights.ts` has checked. It also changes records, such as the counter of a parent. */
export function writerOf(caller: Caller): Caller {
  return caller.unrestricted;
}
