/**
 * The options of a registry and of an instance. Unknown ones are refused: plain JavaScript would ignore a misspelt one.
 */

import type { ElectionOptions } from "./provider/election.ts";
import { RegistryError } from "./errors.ts";
import type { ListeningServer } from "./provider/listening-server.ts";
import type { Addresses } from "./memory-registry.ts";
import type { HealthCheck } from "./provider/health.ts";
import type { ShutDownOptions } from "./provider/stopping.ts";
import type { ServiceOptions } from "./discovery/service.ts";
import type { TlsOptions, Token } from "./cluster/transport.ts";
import type { CheckDeclaration, DeclarationChange } from "./types.ts";

export interface RegistryOptions {
  /**
   * The members' client URLs, such as `http://127.0.0.1:7401`. Each member serves every request, but name all of
   * them, so that one may fail. Default: the environment variable `ROLLCALL_SERVER`, with commas between.
   */
  readonly servers?: string | readonly string[] | undefined;
  /**
   * No cluster, but fixed addresses by service: `{ payments: "http://10.0.0.7:8080" }`. Registrations are known only
   * in this process. `{}` is a registry for a program that runs by itself.
   */
  readonly addresses?: Addresses | undefined;
  /** A folder for the last list of each service, for a process that starts while no member responds. */
  readonly savedListsFolder?: string | undefined;
  /** Shown to operators. Default `node`. */
  readonly clientName?: string | undefined;
  /** Default: the environment variable `ROLLCALL_TOKEN`, unless `tls` has a certificate. */
  readonly token?: Token | undefined;
  readonly tls?: TlsOptions | undefined;
  /** Bounds one call to the registry with all its attempts, milliseconds. Default 5,000. */
  readonly timeoutMs?: number | undefined;
  /** Bounds one attempt at one member, milliseconds. Default 2,000. */
  readonly attemptTimeoutMs?: number | undefined;
  /**
   * A watch that is silent for this long is dead, milliseconds. Default 4,500; the registry sends something every
   * 2,000.
   */
  readonly watchIdleMs?: number | undefined;
  /** Leave the registry on SIGTERM and SIGINT, finish requests, and end. Default true. */
  readonly deregisterOnExit?: boolean | undefined;
  /**
   * How long the server still takes new calls once the process is asked to stop, while a consumer that polls has not read
   * the drain. Milliseconds. Default: a fifth of `shutdownMs`, or 5,000, because Docker kills a process after 10 s.
   */
  readonly drainMs?: number | undefined;
  /**
   * The deadline of a stop, milliseconds. It includes `drainMs`, the open requests and the deregistration.
   * Default: 20,000 more than `drainMs`, which is 25,000.
   */
  readonly shutdownMs?: number | undefined;
  /** The function that sends requests to instances. Default: the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
}

/** The declaration of an instance by its own process. */
export interface Declaration extends DeclarationChange {
  readonly service: string;
  /** Default: the environment variable `ROLLCALL_NAMESPACE`, or else that of the token, which is usually `default`. */
  readonly namespace?: string | undefined;
  /** Default: host and port, and something that no other process has. */
  readonly id?: string | undefined;
  /**
   * The server of this instance: host, port and scheme come from it. When the process is asked
   * to stop, callers go elsewhere first, then the server finishes its requests.
   */
  readonly server?: ListeningServer | undefined;
  /** Asked before the registration and every 5 s, but more often until it first passes. It sets the status. */
  readonly health?: HealthCheck | undefined;
  /** The members run them, and the instance is `up` only while none fails. Needs the right `check`. */
  readonly checks?: readonly CheckDeclaration[] | undefined;
  /** The share of its capacity that the instance uses, 0 to 1. Asked at each renewal. */
  readonly load?: (() => number) | undefined;
}

interface OptionsOf {
  readonly "new Registry": RegistryOptions;
  readonly register: Declaration;
  readonly service: ServiceOptions;
  readonly elect: ElectionOptions;
  readonly shutDown: ShutDownOptions;
}

/** TypeScript reports an option that is missing here, and a test one that the manual lacks. */
export const optionsOf: {
  readonly [Call in keyof OptionsOf]: Readonly<Record<keyof OptionsOf[Call], true>>;
} = {
  "new Registry": {
    servers: true,
    addresses: true,
    savedListsFolder: true,
    clientName: true,
    token: true,
    tls: true,
    timeoutMs: true,
    attemptTimeoutMs: true,
    watchIdleMs: true,
    deregisterOnExit: true,
    drainMs: true,
    shutdownMs: true,
    fetch: true,
  },
  register: {
    service: true,
    namespace: true,
    id: true,
    server: true,
    health: true,
    checks: true,
    load: true,
    host: true,
    port: true,
    scheme: true,
    version: true,
    zone: true,
    weight: true,
    tags: true,
    metadata: true,
    status: true,
    ttlMs: true,
  },
  service: {
    namespace: true,
    policy: true,
    preferZone: true,
    slowStartMs: true,
    staleAfterMs: true,
    status: true,
    tags: true,
    version: true,
    zone: true,
    metadata: true,
    onFailure: true,
    attempts: true,
    timeoutMs: true,
    attemptTimeoutMs: true,
    hedgeAfterMs: true,
    idempotent: true,
  },
  elect: { namespace: true, ttlMs: true, version: true, signal: true },
  shutDown: { drainMs: true, shutdownMs: true, stop: true, signal: true },
};

/** Throws a RegistryError for the first option that `call` does not have. */
export function checkOptions<Call extends keyof OptionsOf>(call: Call, given: OptionsOf[Call]): void {
  const known = Object.keys(optionsOf[call]);
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  // Other libraries use this name.
  const isService = call === "register" && unknown === "name";
  const hint = isService ? "Did you mean service?" : `Its options are ${known.join(", ")}.`;
  throw new RegistryError("invalid_argument", `${call} has no option ${unknown}. ${hint}`);
}
