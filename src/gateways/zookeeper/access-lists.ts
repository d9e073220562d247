/**
 * ZooKeeper's access lists: who may do what with a node.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#sc_ZooKeeperAccessControl
 *
 * Where clients need a token, the token decides. Then every node is open to all of them, whatever its list says.
 * So a token can be replaced without locking anybody out.
 */

import { createHash } from "node:crypto";
import { BlockList, isIP } from "node:net";
import type { MachineView } from "../../machine/view.ts";
import { ZooKeeperError } from "./errors.ts";
import { JuteReader, type JuteWriter } from "../../lib/jute.ts";
import { accessListName, nodeName } from "./tree.ts";

/** Bits, as ZooKeeper sends them. */
export const permissions = { read: 1, write: 2, create: 4, delete: 8, admin: 16, all: 31 } as const;

/** Such as `ip`, `10.0.0.7`, or `digest`, `USER:HASH`. */
export interface Identity {
  readonly scheme: string;
  readonly id: string;
}

export interface Entry extends Identity {
  readonly permissions: number;
}

/** The identities of a client. Null: it has a token of the cluster. */
export type Identities = readonly Identity[] | null;

const open: readonly Entry[] = [{ permissions: permissions.all, scheme: "world", id: "anyone" }];

/** `credentials`: `USER:PASSWORD`. */
export function digestIdentity(credentials: string): Identity {
  const [user] = credentials.split(":", 1);
  return { scheme: "digest", id: `${user}:${createHash("sha1").update(credentials).digest("base64")}` };
}

export function readAccessList(request: JuteReader): readonly Entry[] {
  return request.list(() => ({ permissions: request.int(), scheme: request.text(), id: request.text() }));
}

export function writeAccessList(writer: JuteWriter, list: readonly Entry[]): JuteWriter {
  return writer.list(list, (entry) => writer.int(entry.permissions).text(entry.scheme).text(entry.id));
}

/** The list that a node gets if a client asks for this one. Throws `invalidAcl`. */
export function resolved(list: readonly Entry[], identities: Identities): readonly Entry[] {
  const known = identities ?? [digestIdentity("")];
  const entries = list.flatMap((entry) => {
    // `auth` stands for the client's own identities.
    if (entry.scheme !== "auth") return isValid(entry) ? [entry] : [];
    return known.filter(({ scheme }) => scheme === "digest").map((identity) => ({ ...entry, ...identity }));
  });
  if (entries.length < Math.max(1, list.length)) throw new ZooKeeperError("invalidAcl");
  return identities === null || isOpen(entries) ? open : entries;
}

export function isOpen([first]: readonly Entry[]): boolean {
  return first?.scheme === "world" && first.permissions === permissions.all;
}

function isValid({ scheme, id }: Entry): boolean {
  if (scheme === "world") return id === "anyone";
  if (scheme === "digest") return id.split(":").length === 2;
  return scheme === "ip" && networkOf(id) !== null;
}

/** `id`: an address, or a network such as `10.0.0.0/8`. */
function networkOf(id: string): BlockList | null {
  const [address = "", bits] = id.split("/");
  const family = isIP(address);
  const most = family === 4 ? 32 : 128;
  const length = Number(bits ?? most);
  if (family === 0 || !Number.isInteger(length) || length < 0 || length > most) return null;
  const network = new BlockList();
  network.addSubnet(address, length, family === 4 ? "ipv4" : "ipv6");
  return network;
}

function accessListOf(registry: MachineView, path: string): readonly Entry[] {
  const stored = registry.key(accessListName(path));
  const node = registry.key(nodeName(path));
  // A list that is older than the node belonged to an earlier node at this path.
  if (stored === null || stored.modRevision < (node?.createRevision ?? 0)) return open;
  return readAccessList(new JuteReader(Buffer.from(stored.value)));
}

/** Throws `noAuth` unless the client has one of these permissions. */
export function checkPermission(
  registry: MachineView,
  path: string,
  wanted: number,
  identities: Identities,
): void {
  if (!isPermitted(accessListOf(registry, path), wanted, identities)) throw new ZooKeeperError("noAuth");
}

function isPermitted(list: readonly Entry[], wanted: number, identities: Identities): boolean {
  if (identities === null) return true;
  return list.some((entry) => (entry.permissions & wanted) !== 0 && isFor(entry, identities));
}

/** The list as the client may see it: hashes of passwords are for those who may change it. */
export function shownAccessList(
  registry: MachineView,
  path: string,
  identities: Identities,
): readonly Entry[] {
  const list = accessListOf(registry, path);
  if (isPermitted(list, permissions.admin, identities)) return list;
  return list.map((entry) =>
    entry.scheme === "digest" ? { ...entry, id: entry.id.replace(/:.*/s, ":x") } : entry,
  );
}

function isFor({ scheme, id }: Entry, identities: readonly Identity[]): boolean {
  if (scheme === "world") return true;
  const ids = identities.filter((identity) => identity.scheme === scheme).map((identity) => identity.id);
  if (scheme !== "ip") return ids.includes(id);
  return ids.some((address) => networkOf(id)?.check(address, isIP(address) === 4 ? "ipv4" : "ipv6") === true);
}
