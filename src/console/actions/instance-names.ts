/** An instance in the command and in the result of an action. */

import type { InstanceJson } from "../../api/types.ts";
import { writeInstance } from "../../base/lib/written-names.ts";
import type { ApiRequest } from "./action.ts";

export function nameOf({ namespace, service, id }: InstanceJson): readonly string[] {
  return [service, id, ...(namespace === "default" ? [] : ["-n", namespace])];
}

/** An action that takes the instance out is done if it has left. The end of a drain or an override is not: both return with it. */
export function ifGone(instance: InstanceJson, result: "done" | "failed"): NonNullable<ApiRequest["ifGone"]> {
  return { isDone: result === "done", text: `${writeInstance(instance)} is no longer registered.` };
}
