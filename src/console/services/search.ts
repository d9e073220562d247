/**
 * The search language: words, and conditions such as `tag:blue`, `version:2.1`, `zone:eu-1`, `status:down` or
 * `owner=payments` for metadata. A condition matches the beginning of a value, but `version:"2.1"` only the whole.
 */

import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { shownMetadata } from "../../base/lib/reserved.ts";
import type { InstanceJson } from "../../api/types.ts";
import type { Service } from "../registry.ts";

export interface Query {
  readonly text: string;
  /** In lower case. Each is found in the name of the service, or in an instance. */
  readonly words: readonly string[];
  /** One instance must meet all of them. */
  readonly conditions: readonly ((instance: InstanceJson) => boolean)[];
}

export function parseQuery(text: string): Query {
  const words: string[] = [];
  const conditions: Query["conditions"][number][] = [];
  for (const part of partsOf(text.toLowerCase())) {
    const condition = conditionIn(part);
    if (condition !== null) conditions.push(condition);
    else words.push(part);
  }
  return { text, words, conditions };
}

function partsOf(text: string): readonly string[] {
  return text.match(/version:".*?"(?!\S)|\S+/gi) ?? [];
}

function conditionIn(part: string): Query["conditions"][number] | null {
  const [, field = "", sign = "", value = ""] = /^([^:=]+)([:=])(.*)$/.exec(part) ?? [];
  // While it is being typed it has no value yet, and hides nothing.
  if (sign !== "" && value === "") return () => true;
  if (sign === "=")
    return ({ metadata }) =>
      Object.entries(metadata).some(
        ([key, one]) => key.toLowerCase() === field && one.toLowerCase().startsWith(value),
      );
  if (sign !== ":") return null;
  switch (field) {
    case "tag":
      return ({ tags }) => tags.some((tag) => tag.toLowerCase().startsWith(value));
    case "version":
      if (/^".*"$/.test(value)) return ({ version = "" }) => version.toLowerCase() === value.slice(1, -1);
      return ({ version }) => version?.toLowerCase().startsWith(value) === true;
    case "zone":
      return ({ zone }) => zone?.toLowerCase().startsWith(value) === true;
    case "status":
      return (instance) => statesOf(instance).some((state) => state.startsWith(value));
    default:
      return null;
  }
}

/** The words with which rows name its state. */
function statesOf({ status, suspect, held, override }: InstanceJson): readonly string[] {
  if (suspect === true) return held === undefined ? ["suspect"] : ["suspect", "held"];
  if (status !== "down") return [status];
  return [status, override?.status === "down" ? "out of service" : "failing"];
}

/** The word of its row, if no instance has that word. */
function ownStateOf({ isProtected, instances, health, lastInstance }: Service): string {
  if (instances.size > 0) return isProtected ? "protected" : "";
  if (health !== "none") return "no instances";
  return lastInstance?.disconnected === true ? "disconnected" : "all expired";
}

export function findsService({ words, conditions }: Query, service: Service): boolean {
  const { name, instances } = service;
  const own = words.length === 0 ? "" : `${name.toLowerCase()}\n${ownStateOf(service)}`;
  const left = words.filter((word) => !own.includes(word));
  if (left.length === 0 && conditions.length === 0) return true;
  const query = { words: left, conditions };
  for (const instance of instances.values()) if (findsInstance(query, instance)) return true;
  return false;
}

/** Whether the name of the service alone matches the search. */
export function findsName({ words, conditions }: Query, name: string): boolean {
  return conditions.length === 0 && words.every((word) => name.toLowerCase().includes(word));
}

/** The search without the words that the service's name matches. The service's instances need not have those. */
export function withoutName({ text, words }: Query, name: string): string {
  const inName = words.filter((word) => name.toLowerCase().includes(word));
  return partsOf(text)
    .filter((part) => !inName.includes(part.toLowerCase()))
    .join(" ");
}

/** Only the id of an instance that has left is known. */
export function findsId({ words, conditions }: Query, id: string): boolean {
  return (
    conditions.length === 0 && words.length > 0 && words.every((word) => id.toLowerCase().includes(word))
  );
}

export function findsInstance(
  { words, conditions }: Pick<Query, "words" | "conditions">,
  instance: InstanceJson,
): boolean {
  const text = words.length === 0 ? "" : textOf(instance);
  return words.every((word) => text.includes(word)) && conditions.every((passes) => passes(instance));
}

/** Made once for each instance, because each key that is typed searches all of them. */
const texts = new WeakMap<InstanceJson, string>();

function textOf(instance: InstanceJson): string {
  const known = texts.get(instance);
  if (known !== undefined) return known;
  const { id, version, zone, protocol, tags, metadata, statusReason, override } = instance;
  // A row does not say that its instance is up.
  const state = [...statesOf(instance).filter((one) => one !== "up"), statusReason, override?.reason];
  const pairs = shownMetadata(metadata).map(([key, value]) => `${key}=${value}`);
  const text = [id, hostAndPort(instance), version, zone, protocol, ...tags, ...pairs, ...state]
    .join("\n")
    .toLowerCase();
  texts.set(instance, text);
  return text;
}
