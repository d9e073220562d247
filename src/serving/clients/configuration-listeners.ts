/**
 * The clients that listen to configurations at this member, with the MD5 that each has reported. Get it with
 * `core.shared`. `WatchedNames` bounds them.
 */

import type { ListenersQuery, SeenListener } from "../member.ts";

export type Program = Pick<SeenListener, "application" | "client">;

/** Its subject is the name of the configuration's key. */
export interface Listener extends Omit<SeenListener, "idleMs"> {
  md5: string;
  reportedAtMs: number;
}

/** What a listener takes in `WatchedNames`. With its record here, it needs the memory of two watches. */
export function namesOfListener(name: string): readonly string[] {
  return [name, name];
}

/** Bounds a text from a client. It is copied, because a slice would keep the whole request in memory. */
export function shortCopy(text: string): string {
  return Buffer.from(text.slice(0, 64)).toString();
}

export class ConfigurationListeners {
  readonly #bySubject = new Map<string, Set<Listener>>();

  add(listener: Listener): void {
    const { subject } = listener;
    this.#bySubject.getOrInsertComputed(subject, () => new Set()).add(listener);
  }

  delete(listener: Listener): void {
    const listeners = this.#bySubject.get(listener.subject);
    listeners?.delete(listener);
    if (listeners?.size === 0) this.#bySubject.delete(listener.subject);
  }

  report({ by, value }: ListenersQuery): readonly SeenListener[] {
    const nowMs = performance.now();
    const found = by === "subject" ? (this.#bySubject.get(value) ?? []) : this.#at(value);
    return Array.from(found, ({ reportedAtMs, ...seen }) => ({ ...seen, idleMs: nowMs - reportedAtMs }));
  }

  /** One listener for each configuration and MD5, because all clients may have the address of a load balancer. */
  *#at(address: string): Generator<Listener> {
    for (const listeners of this.#bySubject.values()) {
      const byMd5 = new Map<string, Listener>();
      for (const one of listeners) if (one.address === address) byMd5.set(one.md5, one);
      yield* byMd5.values();
    }
  }
}
