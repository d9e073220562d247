/** Which keys the prefixes of a link cover, for the link and for the console. */

/** `kind` is that of the other registry. A prefix of ZooKeeper is a node with all below it. */
export function isUnder(kind: string, prefixes: readonly string[], name: string): boolean {
  return prefixes.some((prefix) =>
    kind === "zookeeper" && prefix !== "/" ? `${name}/`.startsWith(`${prefix}/`) : name.startsWith(prefix),
  );
}
