/** Who sends a request. */

import type { MachineView } from "../../state/machine/view.ts";
import type { Caller } from "../../serving/contract.ts";
import type { Identities } from "./access-lists.ts";
import type { Session } from "./session.ts";

export interface Client {
  readonly caller: Caller;
  /** Not limited by the token, because a node is several keys. `node-rights.ts` has the checks. */
  readonly registry: MachineView;
  readonly session: Pick<Session, "name" | "resumed">;
  readonly identities: Identities;
}
