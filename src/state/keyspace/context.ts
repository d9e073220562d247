import type { Context } from "../registry/apply/change.ts";
import type { ServiceEvent } from "../registry/commands.ts";
import type { ServiceChange } from "../registry/data/service-change.ts";
import type { KeysEvent } from "./commands.ts";
import type { Keyspace } from "./keyspace.ts";

/** The state and the entry that a command on keys works with. A key can announce an instance, hence the registry. */
export interface KeyspaceContext extends Context {
  readonly keyspace: Keyspace;
  readonly events: { push(event: ServiceEvent | ServiceChange | KeysEvent): void };
}
