/** The whole replicated state. */

import { Keyspace } from "../keyspace/keyspace.ts";
import { RegistryState } from "../registry/data/registry-state.ts";
import { EventWindow } from "./events.ts";
import { KeptResults } from "./idempotency.ts";
import { AuditTrail } from "../administration/audit-trail.ts";
import { Logins } from "../administration/logins.ts";
import { StoredTokens } from "../administration/tokens.ts";

export class MachineState {
  readonly registry = new RegistryState();
  readonly keyspace = new Keyspace(this.registry.changed, this.registry.usage);
  readonly events = new EventWindow(this.registry.changed);
  readonly tokens = new StoredTokens(this.registry.changed);
  readonly logins = new Logins(this.registry.changed);
  readonly auditTrail = new AuditTrail(this.registry.changed);
  readonly keptResults = new KeptResults(this.registry);

  constructor() {
    this.registry.storedTokens = this.tokens;
  }
}
