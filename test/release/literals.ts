/**
 * The texts, patterns and numbers in the source of src/state/, and in the declarations that it imports from src/base/.
 * They are read from the source, because no log reaches every refusal and every limit.
 */

import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { parseSync, type ESTree } from "vite";

type Node = ESTree.Node;

/** The literals of these files reach no record, or only as a format, which every recorded entry checks. */
const ignoredFiles = [
  "machine/load",
  "machine/originals",
  "machine/record-keys",
  "machine/versions",
  "common/due-heap",
  "common/wording",
  "keyspace/sorted-keys",
  "registry/query",
  "lib/message-pack",
  "lib/sorted-by-name",
  "lib/steps",
];

/** The literals of each file. `root`: the folder of a checkout. */
export function literalsOf(root: string): Record<string, string[]> {
  const literals: Record<string, string[]> = {};
  const parsed = new Map<string, readonly Node[]>();
  const visited = new Set<Node>();

  function statementsOf(file: string): readonly Node[] {
    if (ignoredFiles.some((one) => file.endsWith(`/${one}.ts`))) return [];
    if (!parsed.has(file)) parsed.set(file, parseSync(file, readFileSync(file, "utf8")).program.body);
    return parsed.get(file)!;
  }

  function follow(file: string, name: string): void {
    for (const statement of statementsOf(file)) {
      if (declares(statement, name)) visit(file, statement, null, "");
      if (statement.type !== "ImportDeclaration" || !statement.source.value.startsWith(".")) continue;
      for (const one of statement.specifiers)
        if (one.type === "ImportSpecifier" && one.local.name === name)
          follow(join(dirname(file), statement.source.value), nameOf(one.imported)!);
    }
  }

  /** `label`: the nearest name around the node. It tells equal numbers apart. */
  function visit(file: string, node: Node, parent: Node | null, label: string): void {
    if (visited.has(node) || isNeverStored(node)) return;
    visited.add(node);
    if (node.type === "Identifier") follow(file, node.name);
    const literal = parent && literalOf(node, parent, label);
    if (literal !== null) (literals[relative(root, file)] ??= []).push(literal);
    if (numberOf(node) !== null) return;
    for (const child of Object.values(node).flat().filter(isNode))
      visit(file, child, node, nameOf(node) ?? label);
  }

  for (const file of globSync("src/state/**/*.ts", { cwd: root }).sort())
    for (const statement of statementsOf(join(root, file))) visit(join(root, file), statement, null, "");
  return literals;
}

function isNode(value: unknown): value is Node {
  return typeof value === "object" && value !== null && "type" in value;
}

function nameOf(node: Node): string | null {
  if (node.type === "Identifier" || node.type === "PrivateIdentifier") return node.name;
  if ("key" in node) return nameOf(node.key);
  return "id" in node && node.id ? nameOf(node.id) : null;
}

function calledBy({ callee }: ESTree.CallExpression): string {
  return nameOf(callee.type === "MemberExpression" ? callee.property : callee) ?? "";
}

function declares(node: Node, name: string): boolean {
  if (node.type === "ExportNamedDeclaration")
    return node.declaration !== null && declares(node.declaration, name);
  if (node.type === "VariableDeclaration") return node.declarations.some((one) => nameOf(one) === name);
  return nameOf(node) === name;
}

/** Types, imports, errors that stop a member, and the number of the newest version. */
function isNeverStored(node: Node): boolean {
  if (node.type.startsWith("TS")) return !node.type.endsWith("Expression");
  if (node.type === "ClassDeclaration") return nameOf(node)?.endsWith("Error") === true;
  if (node.type === "CallExpression")
    return node.callee.type === "MemberExpression"
      ? calledBy(node) === "refuse"
      : nameOf(node.callee) === "assert";
  if (node.type === "VariableDeclarator") return nameOf(node) === "commandVersion";
  if (node.type === "NewExpression") return nameOf(node.callee)?.endsWith("Error") === true;
  return "source" in node && node.source !== null;
}

function literalOf(node: Node, parent: Node, label: string): string | null {
  const number = numberOf(node);
  if (number !== null) {
    // 0 is where counters begin. 1 is an index or a step, unless it has a name.
    const isNamed = parent.type === "Property" || parent.type === "VariableDeclarator";
    return number === 0 || (number === 1 && !isNamed) ? null : `${label} = ${number}`;
  }
  if (node.type === "TemplateLiteral") return node.quasis.map(({ value }) => value.cooked).join("${}");
  if (node.type !== "Literal") return null;
  if ("regex" in node) return node.raw;
  return typeof node.value === "string" && node.value !== "" && !takesTags(parent) ? node.value : null;
}

/** A product, such as `4 * 1024`, is one number. */
function numberOf(node: Node): number | null {
  if (node.type === "Literal") return typeof node.value === "number" ? node.value : null;
  if (node.type !== "BinaryExpression" || node.operator !== "*") return null;
  const [left, right] = [numberOf(node.left), numberOf(node.right)];
  return left === null || right === null ? null : left * right;
}

/** Whether the strings in this node only name a case, a rule, or a field for the errors of a decoder. */
function takesTags(node: Node): boolean {
  if (node.type === "BinaryExpression") return node.operator !== "+";
  if (node.type === "CallExpression")
    return /^(?:isInForce|versionBefore|decode|(?:nested|list)(?:OrNull)?)$/.test(calledBy(node));
  return node.type === "SwitchCase" || (node.type === "Property" && nameOf(node) === "kind");
}
