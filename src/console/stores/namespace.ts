/** The namespace that a dialog writes configurations to. It comes into being with its first configuration. */

import { isName, nameRule } from "../../base/lib/names.ts";
import { refusal } from "./refusal.ts";

export const queryOf = (namespace: string): string => `?namespace=${encodeURIComponent(namespace)}`;

export function mustBeNamespace(namespace: string): void {
  if (!isName(namespace)) throw refusal(`The namespace must have ${nameRule}.`);
  if (namespace === "public")
    throw refusal("Nacos clients that ask for public read the namespace default. Enter default instead.");
}
