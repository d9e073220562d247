/** Several writes in one request: applied in order, with nothing between them. */

import { problemKinds } from "../../../serving/listeners/http/problem.ts";
import type { Json } from "../../../api/types.ts";
import type { Batch } from "../../../state/machine/commands.ts";
import { json } from "../../../serving/listeners/http/response.ts";
import { write, type Endpoint } from "../../../serving/listeners/http/endpoint.ts";
import { policies } from "../../../serving/policy.ts";
import * as schemas from "../../../api/schemas.ts";
import { body, bodySizes } from "../../../serving/listeners/http/body.ts";
import { changedJson, registeredJson, renewedJson, type RenderContext } from "../schema/render.ts";
import { batch, inNamespace, toChanges, type BatchOperation } from "../schema/request-schemas.ts";
import { toDeclaration } from "../../../serving/input/registration.ts";
import type { Caller, SuccessOf } from "../../../serving/contract.ts";
import { ReadBudget } from "../../common/read-budget.ts";
import { toMonitoring } from "../schema/checks.ts";
import { completePatch, storedBytes } from "./patches.ts";
import { registerAgain } from "../../../serving/member.ts";

export const applyBatch: Endpoint = write({
  id: "applyBatch",
  policy: policies.writeInstance,
  method: "POST",
  path: "/v1/batch",
  summary:
    "Register, patch, deregister and renew many instances. An operation that fails does not stop the others.",
  body: body(batch, { bytesMax: bodySizes.bulkBytesMax }),
  responses: [
    { status: 200, description: "The result of each operation, in order.", schema: schemas.batchResults },
  ],
  errors: ["storage_full"],
  handle: async (call) => {
    const given = call.body.operations.map((one) => inNamespace(call, one));
    checkResponseSize(call.caller, given);
    const operations = given.map((one) => toCommand(call.caller, one));
    const { view } = call.caller;
    const areOutdated = given.map((one) => one.op === "renew" && view.isUnheardSinceRestore(one));
    const { results, revision } = await call.write({ kind: "batch", operations });
    const shown = results.map((one, i) =>
      one.ok && areOutdated[i] ? { ...registerAgain, revision: null } : one,
    );
    return json(200, { results: shown.map((result) => resultJson(result, call)), revision });
  },
});

type Operation = BatchOperation & { readonly namespace: string };

/** The result of a small patch has the whole instance. Throws `too_large`, before anything is written. */
function checkResponseSize(caller: Caller, operations: readonly Operation[]): void {
  const budget = new ReadBudget();
  const shown = operations.filter((one) => one.op === "register" || one.op === "patch");
  const byInstance = Map.groupBy(shown, ({ namespace, service, id }) => `${namespace}\n${service}\n${id}`);
  for (const writes of byInstance.values()) {
    let bytes = storedBytes(caller, writes[0]!);
    // The usual case. Counting it by field took a tenth of the time of a batch of registrations.
    if (writes.length === 1) {
      budget.returned(bytes + JSON.stringify(writes[0]).length);
      continue;
    }
    // The batch itself may enlarge the instance. Each field and each key of metadata counts with its largest value.
    const sizes = new Map<string, number>();
    for (const { metadata, ...fields } of writes) {
      for (const [name, value] of [...Object.entries(fields), ...Object.entries(metadata ?? {})]) {
        const before = sizes.get(name) ?? 0;
        const size = Math.max(before, JSON.stringify([name, value]).length);
        sizes.set(name, size);
        bytes += size - before;
      }
      budget.returned(bytes);
    }
  }
}

/** The status and the body that a request of its own would have got. */
function resultJson(
  result: SuccessOf<"batch">["results"][number],
  context: RenderContext,
): Json<"batchResults">["results"][number] {
  if (!result.ok) {
    const { code, detail, revision } = result;
    const { status, title, retryable } = problemKinds[code];
    const type = `/errors/${code}`;
    return {
      status,
      type,
      title,
      code,
      detail,
      retryable,
      outcome: "not_applied",
      currentRevision: revision ?? undefined,
    };
  }
  if (result.kind === "register")
    return { status: result.created ? 201 : 200, ...registeredJson(result, context) };
  if (result.kind === "patch") return { status: 200, ...changedJson(result, context) };
  if (result.kind === "renewOne") return { status: 200, ...renewedJson(result, context) };
  if (result.kind === "deregister") return { status: 200, revision: result.revision };
  throw new Error(`a batch of our API has no operation of kind ${result.kind}`);
}

function toCommand(caller: Caller, operation: Operation): Batch["operations"][number] {
  const { namespace, service, id } = operation;
  const key = { namespace, service, id };
  switch (operation.op) {
    case "register":
      return {
        kind: "register",
        ...key,
        declared: toDeclaration(operation),
        session: operation.session ?? null,
        ifAbsent: operation.ifAbsent,
        ifRevision: operation.ifRevision ?? null,
        ...toMonitoring(operation),
      };
    case "patch":
      return completePatch(caller, {
        kind: "patch",
        ...key,
        changes: toChanges(operation),
        incarnation: operation.incarnation ?? null,
        ifRevision: operation.ifRevision ?? null,
      });
    case "deregister":
      return { kind: "deregister", ...key, incarnation: operation.incarnation ?? null };
    case "renew":
      return {
        kind: "renewOne",
        ...key,
        incarnation: operation.incarnation ?? null,
        status: operation.status ?? null,
      };
  }
}
