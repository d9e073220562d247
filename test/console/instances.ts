import type { InstanceJson } from "../../src/api/types.ts";

/** An instance as a watch shows it. */
export function instance(service: string, id: string, changes: Partial<InstanceJson> = {}): InstanceJson {
  return {
    namespace: "default",
    service,
    id,
    host: "10.0.0.1",
    port: 8080,
    weight: 1,
    tags: [],
    metadata: {},
    status: "up",
    ttlMs: 30_000,
    incarnation: 1,
    revision: 1,
    registeredAt: "2026-11-20T09:00:00.000Z",
    ...changes,
  };
}
