/** Goes on with the changes of nodes and services that earlier entries had no room for. */

import { applyNodeStatus, type Context } from "./change.ts";
import { applyServiceCheck } from "./checks.ts";

export function applyBacklog(context: Context): void {
  const { backlog, catalog } = context.state;
  for (const { of } of backlog.all) {
    if (backlog.remaining === 0) return;
    if ("node" in of) applyNodeStatus(context, of.node);
    else {
      const service = catalog.service(of.namespace, of.service);
      if (service === null) backlog.note(of, false);
      else applyServiceCheck(context, service, of.from);
    }
  }
}
