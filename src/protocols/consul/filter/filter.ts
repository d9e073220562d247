/**
 * Turns a `filter` into a test for the items of a list. As in Consul, selectors and values are checked against the type
 * of the items, and a field that an item leaves out has its zero value.
 */

import { preview } from "../../../serving/input/invalid.ts";
import { goFlag } from "../go-formats/values.ts";
import { goPattern } from "../go-formats/pattern.ts";
import type { Shape } from "./selectors.ts";
import { invalidFilter, parseFilter, type Expression, type Match } from "./syntax.ts";

export type Filter = (item: unknown) => boolean;

/** Throws `invalid_argument` for an invalid filter. An empty text keeps everything. */
export function filterFor(text: string, shape: Shape): Filter {
  return text.trim() === "" ? () => true : compile(parseFilter(text), shape);
}

function compile(expression: Expression, shape: Shape): Filter {
  if (expression.kind === "match") return select(expression, 0, shape);
  if (expression.kind === "not") {
    const operand = compile(expression.operand, shape);
    return (item) => !operand(item);
  }
  const operands = expression.operands.map((operand) => compile(operand, shape));
  return expression.kind === "and"
    ? (item) => operands.every((operand) => operand(item))
    : (item) => operands.some((operand) => operand(item));
}

/** Follows the selector from its part `depth` on, in a value of this shape. */
function select(match: Match, depth: number, shape: Shape): Filter {
  const name = match.selector[depth];
  if (name === undefined) {
    const passes = compare(match, shape);
    return (value) => passes(value) !== match.isNegated;
  }
  if (typeof shape !== "string" && "list" in shape) {
    const passes = select(match, depth, shape.list);
    return (list) => Array.isArray(list) && list.some(passes);
  }
  if (typeof shape !== "string" && "map" in shape) {
    const passes = select(match, depth + 1, shape.map);
    // A missing key is empty, equals nothing and contains nothing. Consul lets it pass `matches` and `not matches`.
    const ifMissing = match.operator === "matches" || (match.operator === "is empty") !== match.isNegated;
    return (map) => {
      const value = fieldOf(map, name);
      return value === undefined ? ifMissing : passes(value);
    };
  }
  if (typeof shape === "string" || !Object.hasOwn(shape.fields, name))
    throw invalidFilter(`Selector ${preview(match.selector.slice(0, depth + 1).join("."))} is not valid`);
  const passes = select(match, depth + 1, shape.fields[name]!);
  return (object) => passes(fieldOf(object, name));
}

function fieldOf(object: unknown, name: string): unknown {
  const has = typeof object === "object" && object !== null && Object.hasOwn(object, name);
  return has ? (object as Record<string, unknown>)[name] : undefined;
}

function compare(match: Match, shape: Shape): Filter {
  const { operator, value: wanted, selector } = match;
  if (shape === "text") return compareText(match);
  if (typeof shape === "string") {
    const typed = shape === "flag" ? goFlag(wanted) : integerOf(wanted);
    if (typed === null)
      throw invalidFilter(`${preview(wanted)} is not a valid value for ${preview(selector.join("."))}`);
    if (operator === "==") return (value) => Number(value ?? 0) === Number(typed);
  } else if (!("fields" in shape)) {
    if (operator === "is empty") return (value) => Object.keys(value ?? {}).length === 0;
    if (operator === "in" && "map" in shape) return (map) => fieldOf(map, wanted) !== undefined;
    if (operator === "in" && "list" in shape && shape.list === "text")
      return (list) => Array.isArray(list) && list.includes(wanted);
  }
  throw invalidFilter(`Invalid match operator "${operator}" for selector ${preview(selector.join("."))}`);
}

function compareText({ operator, value: wanted }: Match): Filter {
  const textOf = (value: unknown): string => (typeof value === "string" ? value : "");
  switch (operator) {
    case "==":
    case "is empty":
      return (value) => textOf(value) === wanted;
    case "in":
      return (value) => textOf(value).includes(wanted);
    case "matches": {
      const matches = goPattern(wanted, "filter");
      return (value) => matches(textOf(value));
    }
  }
}

function integerOf(text: string): number | null {
  return /^(?:[-+]?(?:0|[1-9]\d*)|0x[\da-f]+)$/i.test(text) ? Number(text) : null;
}
