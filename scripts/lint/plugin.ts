/**
 * Lint rules of this repository, loaded by `.oxlintrc.json`: what oxlint's own rules cannot say.
 *
 * - `rollcall/layers`: the import table of `layers.ts`, for static, dynamic, type and re-exporting imports.
 * - `rollcall/limited-caller`: the handlers of requests do not use the caller without limits.
 * - `rollcall/versions`: outside `state/`, nothing asks for a version that all members know.
 * - `rollcall/synchronous`: no async function, await or promise in the pure folders (their other bans are
 *   oxlint's own rules, in `.oxlintrc.json`).
 */

import { posix } from "node:path";
import { ruleVersions, sharedVersion } from "../../src/state/common/versions.ts";
import { layers, packageOwners, unlimitedUsers } from "./layers.ts";

type Node = { readonly type: string; readonly [key: string]: unknown };
type Context = { readonly filename: string; report(found: { node: Node; message: string }): void };
type Rule = { create(context: Context): Record<string, (node: Node) => void> };

/** The part of a path below src/, with forward slashes; undefined outside. */
function insideSrc(filename: string): string | undefined {
  return /(?:^|\/)src\/(.*)$/.exec(filename.replaceAll("\\", "/"))?.[1];
}

const isWithin = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);

/** "cluster/raft" for "cluster/raft/core.ts". For a file of no layer, its folder. */
function layerOf(path: string): string {
  const names = Object.keys(layers).filter((name) => isWithin(path, name));
  return names.toSorted().at(-1) ?? posix.dirname(path);
}

/**
 * What is wrong with importing `specifier` from `file` (a path below src/), in one sentence; undefined if
 * nothing.
 */
function complaint(file: string, specifier: string): string | undefined {
  const name = layerOf(file);
  const layer = layers[name];
  if (layer === undefined) return `src/${name} is not in the import table: add it to scripts/lint/layers.ts`;

  if (!specifier.startsWith(".") && !specifier.startsWith("/")) {
    if (layer.outside === "nothing") return `src/${name} is pure: no node: modules and no packages`;
    if (typeof layer.outside === "object")
      return layer.outside.includes(specifier)
        ? undefined
        : `src/${name} is pure: from outside it may import only ${layer.outside.join(", ")}`;
    if (specifier.startsWith("node:")) return undefined;
    if (layer.outside === "node only") return `src/${name} may import no packages, only node: modules`;
    const depth = specifier.startsWith("@") ? 2 : 1;
    const owners = packageOwners[specifier.split("/").slice(0, depth).join("/")];
    if (owners === undefined || owners.includes(name)) return undefined;
    return `only ${owners.map((owner) => `src/${owner}`).join(", ")} may import "${specifier}"`;
  }

  const target = posix.join("src", posix.dirname(file), specifier);
  if (!target.startsWith("src/")) return `src may import nothing outside src, but "${specifier}" is`;
  const path = target.slice("src/".length);
  if (layerOf(path) === name || layer.imports === "everything") return undefined;
  const allowed = ["itself", ...layer.imports].join(", ");
  if (layer.imports.some((folder) => isWithin(path, folder))) return undefined;
  return `src/${name} may import only: ${allowed}`;
}

const layersRule: Rule = {
  create(context) {
    const file = insideSrc(context.filename);
    if (file === undefined) return {};
    const check = (node: Node, source: unknown): void => {
      const specifier = (source as { value?: unknown } | null | undefined)?.value;
      if (typeof specifier !== "string") return;
      const message = complaint(file, specifier);
      if (message !== undefined) context.report({ node, message });
    };
    return {
      ImportDeclaration: (node) => check(node, node["source"]),
      ExportNamedDeclaration: (node) => check(node, node["source"]),
      ExportAllDeclaration: (node) => check(node, node["source"]),
      ImportExpression: (node) => check(node, node["source"]),
      TSImportType: (node) => check(node, node["source"] ?? node["argument"]),
    };
  },
};

const synchronous: Rule = {
  create(context) {
    const file = insideSrc(context.filename);
    if (file === undefined) return {};
    const message = `src/${layerOf(file)} is pure: no async, no await, no promises`;
    const ifAsync = (node: Node): void => {
      if (node["async"] === true) context.report({ node, message });
    };
    const ifPromise = (node: Node): void => {
      const name = node as { typeName?: { name?: unknown } };
      if (name.typeName?.name === "Promise" || name.typeName?.name === "PromiseLike")
        context.report({ node, message });
    };
    return {
      FunctionDeclaration: ifAsync,
      FunctionExpression: ifAsync,
      ArrowFunctionExpression: ifAsync,
      AwaitExpression: (node) => context.report({ node, message }),
      ForOfStatement: (node) => {
        if (node["await"] === true) context.report({ node, message });
      },
      ImportExpression: (node) => context.report({ node, message }),
      TSTypeReference: ifPromise,
    };
  },
};

const limitedCaller: Rule = {
  create(context) {
    const file = /^protocols\/(.*)/.exec(insideSrc(context.filename) ?? "")?.[1];
    if (file === undefined || file in unlimitedUsers) return {};
    const isInConstructor = (node: Node | null): boolean =>
      node !== null && (node["kind"] === "constructor" || isInConstructor(node["parent"] as Node | null));
    const check = (node: Node, key: unknown): void => {
      const { type, name, value } = key as { type: string; name?: unknown; value?: unknown };
      const used = type === "PrivateIdentifier" ? null : (name ?? value);
      if ((used !== "own" && used !== "unrestricted" && used !== "addLogin") || isInConstructor(node)) return;
      const message = `${used} passes every check of the token: use the request's caller, or see scripts/lint/layers.ts`;
      context.report({ node, message });
    };
    return {
      MemberExpression: (node) => check(node, node["property"]),
      "ObjectPattern > Property": (node) => check(node, node["key"]),
    };
  },
};

const versions: Rule = {
  create(context) {
    if (isWithin(insideSrc(context.filename) ?? "state", "state")) return {};
    const message = `all members know the rules up to version ${sharedVersion}: only src/state may ask for them`;
    const sharedRules = Object.entries(ruleVersions).flatMap(([rule, at]) =>
      at <= sharedVersion ? rule : [],
    );
    const isShared = (name: unknown): boolean => sharedRules.includes(name as string);
    return {
      "CallExpression[callee.name=/^(isInForce|versionBefore)$/]": (node) => {
        const [rule] = node["arguments"] as readonly Node[];
        if (rule?.type !== "Literal" || isShared(rule["value"])) context.report({ node, message });
      },
      "MemberExpression[object.name=ruleVersions]": (node) => {
        if (node["computed"] === true || isShared((node["property"] as Node)["name"]))
          context.report({ node, message });
      },
      BinaryExpression: (node) => {
        const sides = [node["left"], node["right"]] as readonly Node[];
        const isVersion = (side: Node): boolean =>
          ((side["property"] ?? side) as Node)["name"] === "commandVersion";
        if (sides.some(isVersion) && sides.some(({ value }) => typeof value === "number"))
          context.report({ node, message: "compare no command version with a number: ask isInForce" });
      },
    };
  },
};

export default {
  meta: { name: "rollcall" },
  rules: { layers: layersRule, synchronous, versions, "limited-caller": limitedCaller },
};
