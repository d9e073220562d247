/** The options that say what a new token may do. */

import { InvalidArgumentError, type Command } from "commander";
import {
  accessRights,
  grantsOf,
  hasNamespaces,
  parseSelector,
  parseSelectors,
  selectorRule,
  type AccessRight,
  type AccessToken,
  type Grant,
  type GrantsJson,
} from "../../base/lib/access-token.ts";
import { CommandFailure, exitCodes, usageFailure } from "../exit-codes.ts";
import type { GlobalOptions } from "../global-options.ts";

type Selected = Omit<Grant, "right">;

type GrantOptions = { readonly [Right in AccessRight]?: readonly Selected[] } & {
  readonly rights?: readonly AccessRight[];
  readonly onlyNamespace?: string;
  readonly servicePrefix?: string;
};

export function addGrantOptions(command: Command): Command {
  return command
    .option("--read <resources...>", `what it may read: ${selectorRule}`, selectorsIn)
    .option("--write <resources...>", "what it may register, change and remove, and read", selectorsIn)
    .option(
      "--operate <resources...>",
      "services that it may override and configure, or the cluster",
      selectorsIn,
    )
    .option("--check <resources...>", "services for which it may declare health checks", selectorsIn)
    .option("--admin <resources...>", "with cluster: it may manage the stored tokens", selectorsIn)
    .option("--rights <list>", `some of ${accessRights.join(",")}, on everything`, rightsIn)
    .option("--only-namespace <name>", "limits it to this namespace; --namespace does the same")
    .option("--service-prefix <text>", "limits --rights to services whose names begin with this");
}

export function hasGrantOptions(command: Command): boolean {
  const options = command.opts<GrantOptions>();
  return [...accessRights, "rights" as const, "onlyNamespace" as const, "servicePrefix" as const].some(
    (name) => options[name] !== undefined,
  );
}

/** Throws a CommandFailure if the options allow nothing, or contradict each other. */
export function allowedBy(command: Command): Omit<AccessToken, "name" | "sha256"> {
  const options = command.opts<GrantOptions>();
  const { rights = [], servicePrefix = null } = options;
  const namespace = namespaceOf(command);
  const grants = accessRights.flatMap((right) =>
    (options[right] ?? []).map((one) => ({
      ...one,
      right,
      namespace: hasNamespaces(one.on) ? (one.namespace ?? namespace) : null,
    })),
  );
  // A whole namespace includes its configurations.
  if (namespace !== null && servicePrefix === null)
    for (const right of rights.filter((one) => one === "read" || one === "write"))
      grants.push({ right, on: "configurations", namespace, prefix: "" });
  if (rights.length > 0) return { rights, namespace, servicePrefix, ...(grants.length > 0 && { grants }) };
  if (servicePrefix !== null)
    throw usageFailure(`--service-prefix limits --rights. Use --write services:${servicePrefix} instead.`);
  if (grants.length === 0)
    throw usageFailure("Say what the token may do, such as --read services --write services:shop-.");
  if (namespace !== null && !grants.some((grant) => grant.namespace === namespace))
    throw usageFailure(
      `The namespace ${namespace} limits none of these grants. Only services and configurations have namespaces. Limit keys by a prefix, as in keys:${namespace}/.`,
    );
  return { rights, namespace: null, servicePrefix, grants };
}

/**
 * Throws a CommandFailure if new grants name no namespace, and so would lift the limit of a present one. Their author has
 * probably forgotten `--namespace`.
 */
export function mustKeepNamespace(present: GrantsJson, next: Omit<AccessToken, "name" | "sha256">): void {
  if ([next, ...(next.grants ?? [])].some(({ namespace }) => namespace !== null)) return;
  for (const { right, on } of grantsOf(next)) {
    const before = (present[right] ?? [])
      .flatMap((text) => parseSelector(text) ?? [])
      .filter((one) => one.on === on);
    if (before.length === 0 || before.some(({ namespace }) => namespace === null)) continue;
    const limit = before[0]!.namespace!;
    throw new CommandFailure(
      exitCodes.conflict,
      `Nothing was changed. The right to ${right} ${on} is limited to the namespace ${limit}, and the new grants name no namespace. To keep the limit, add --namespace ${limit}. To lift it, add --read ${limit}/${on} beside the wider grants.`,
    );
  }
}

/** ROLLCALL_NAMESPACE does not count: it is set for other commands. */
function namespaceOf(command: Command): string | null {
  const { onlyNamespace = null } = command.opts<GrantOptions>();
  if (command.getOptionValueSourceWithGlobals("namespace") !== "cli") return onlyNamespace;
  const { namespace } = command.optsWithGlobals<GlobalOptions>();
  if ((onlyNamespace ?? namespace) !== namespace)
    throw usageFailure("--namespace and --only-namespace name two namespaces. Give one.");
  return namespace;
}

function selectorsIn(text: string, before: readonly Selected[] = []): readonly Selected[] {
  const selected = parseSelectors(text);
  if (selected === null) throw new InvalidArgumentError(`It must be ${selectorRule}.`);
  return [...before, ...selected];
}

function rightsIn(text: string): readonly AccessRight[] {
  const given = text.split(",").map((one) => one.trim());
  const rights = accessRights.filter((right) => given.includes(right));
  if (rights.length === given.length) return rights;
  throw new InvalidArgumentError(
    `It must be a list such as read,write; there are ${accessRights.join(", ")}.`,
  );
}
