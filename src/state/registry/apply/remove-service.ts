/**
 * Removing a service that has no instances, because an operator asks for it or because it has been empty for
 * long. There is no event, since nobody can have found an instance there.
 */

import type { RegistryResult, RemoveService } from "../commands.ts";
import type { Service } from "../data/service.ts";
import type { RegistryState } from "../data/registry-state.ts";
import { failure } from "../../common/failure.ts";
import type { Context } from "./change.ts";

export function applyRemoveService({ state }: Context, command: RemoveService): RegistryResult {
  const { namespace, service: name } = command;
  const service = state.catalog.service(namespace, name);
  if (service === null)
    return failure("not_found", `there is no service ${name} in the namespace ${namespace}`);
  const { instanceCount, revision } = service;
  if (instanceCount > 0) {
    const detail = `the service ${name} has ${instanceCount} instances; it can be removed when they are gone`;
    return failure("conflict", detail, revision);
  }
  forget(state, service);
  state.removedServices.forgetAll(
    ({ instance }) => instance.namespace === namespace && instance.service === name,
  );
  return { ok: true, kind: "removeService", revision: state.counters.revision };
}

/**
 * A client that waits for a change of the service sees the highest revision of all forgotten ones, so it does
 * not wait in vain.
 */
export function forget(state: RegistryState, service: Service): void {
  const { catalog, counters, changed } = state;
  counters.forgottenRevision = Math.max(counters.forgottenRevision, service.revision);
  catalog.forget(service);
  changed.remove(service);
  state.histories.clear(service);
}
