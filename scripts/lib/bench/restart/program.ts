// One program of the fleet that `restart.ts` runs. It provides an instance, and follows services.

import type { SecureContext } from "node:tls";
import type { Gateway, Ports } from "../protocols/clients.ts";

export interface Plan {
  /** Unique in the fleet. */
  readonly number: number;
  /** In the order in which they are tried. */
  readonly members: readonly Ports[];
  readonly token: string;
  readonly secureContext: SecureContext;
  /** Its own instance. */
  readonly service: string;
  readonly host: string;
  readonly followed: readonly string[];
  /** A list has these hosts now. */
  readonly listed: (service: string, hosts: Iterable<string>) => void;
  readonly noticed: (what: Trouble, why: string) => void;
}

export type Trouble = "leases given up" | "watches ended for good" | "lists that became stale";

export interface Program {
  /** Resolves when its instance is registered. */
  provide(): Promise<void>;
  /** Comes after `provide`. The first lists may arrive later. */
  follow(): Promise<void>;
  close(): void | Promise<void>;
}

export interface Kind {
  readonly description: string;
  readonly gateways: readonly Gateway[];
  /** How long an instance stays listed without its program. */
  readonly leaseMs: number;
  readonly create: (plan: Plan) => Program | Promise<Program>;
}
