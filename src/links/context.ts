/** What every part of a link needs: its name, and its way into both registries. */

import type { Logger } from "../base/observability/logger.ts";
import type { Registry } from "../client/registry.ts";
import type { Remote } from "./remote.ts";

export interface LinkContext {
  readonly name: string;
  /** This cluster. */
  readonly registry: Registry;
  /** The token of `registry`, which the gateway takes as a password. */
  readonly token: string | null;
  readonly credentials: Omit<Remote, "address">;
  readonly logger: Logger;
}
