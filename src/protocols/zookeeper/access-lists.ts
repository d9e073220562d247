/**
 * ZooKeeper's ACLs give identities permissions on a node.
 * https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#sc_ZooKeeperAccessControl
 *
 * With tokens, a request needs both: the grant of its token, and the permission in the ACL.
 */

import { createHash } from "node:crypto";
import { BlockList, isIP } from "node:net";
import type { Caller } from "../../serving/contract.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { ZooKeeperError } from "./errors.ts";
import { JuteReader, type JuteWriter } from "../../base/lib/jute.ts";
import { accessListName, nodeName } from "../../state/keyspace/node-names.ts";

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

/** The identities of a client. */
export interface Identities {
  readonly all: readonly Identity[];
  /** The identities that the scheme `auth` stands for. */
  readonly creator: readonly Identity[];
  /** Like ZooKeeper's super user, an operator passes every ACL. */
  readonly isSuper: boolean;
}

export const anyone: Identity = { scheme: "world", id: "anyone" };

export const open: readonly Entry[] = [{ permissions: permissions.all, ...anyone }];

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

/** The identities of a token. Unlike the digest of its secret, the first one stays when the token is rotated. */
export function tokenIdentities({ ownNames }: Pick<Caller, "ownNames">): readonly Identity[] {
  return ownNames.map((id) => ({ scheme: "token", id }));
}

const dubboNodes =
  /^\/dubbo\/(?:(?:config|mapping|metadata)\/.+|[^/]+\/(?:providers|consumers|routers|configurators)(?:\/[^/]+)?)$|^\/services\/[^/]+\/[^/]+:\d+$/s;
const dubboParents = /^\/(?:dubbo|services)(?:\/[^/]+)?$/;

/**
 * The identities that `auth` stands for in a new node. As soon as it has a password, Dubbo gives all its nodes that ACL,
 * also those that all applications share. Each application has its own token, so the grants alone decide there.
 */
export function creatorsOf(path: string, data: Uint8Array, { creator }: Identities): readonly Identity[] {
  if (creator[0]?.scheme !== "token") return creator;
  // Curator leaves a parent empty, or writes its own address into it.
  const isParent = dubboParents.test(path) && (data.length === 0 || isIP(Buffer.from(data).toString()) !== 0);
  return isParent || dubboNodes.test(path) ? [anyone] : creator;
}

/** The list that a node gets if a client asks for this one. Throws `invalidAcl`. */
export function resolved(list: readonly Entry[], creators: readonly Identity[]): readonly Entry[] {
  const entries = list.flatMap((entry) => {
    if (entry.scheme !== "auth") return isValid(entry) ? [entry] : [];
    return creators.map((identity) => ({ ...entry, ...identity }));
  });
  if (entries.length < Math.max(1, list.length)) throw new ZooKeeperError("invalidAcl");
  // ZooKeeper drops duplicates.
  return [...new Map(entries.map((one) => [`${one.permissions} ${one.scheme} ${one.id}`, one])).values()];
}

/** The list of a node that has none stored. */
export function isOpen([first, ...others]: readonly Entry[]): boolean {
  return others.length === 0 && first?.scheme === "world" && first.permissions === permissions.all;
}

export function isValid({ scheme, id }: Entry): boolean {
  if (scheme === "world") return id === "anyone";
  if (scheme === "digest") return id.split(":").length === 2;
  if (scheme === "token") return id !== "";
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

export function accessListOf(registry: MachineView, path: string): readonly Entry[] {
  const stored = registry.key(accessListName(path));
  if (stored === null) return open;
  // A list that is older than the node belonged to an earlier node at this path.
  if (stored.modRevision < (registry.key(nodeName(path))?.createRevision ?? 0)) return open;
  return readAccessList(new JuteReader(Buffer.from(stored.value)));
}

/** Whether the client has one of these permissions. */
export function hasPermission(
  registry: MachineView,
  path: string,
  wanted: number,
  identities: Identities,
): boolean {
  return isPermitted(accessListOf(registry, path), wanted, identities);
}

export function isPermitted(list: readonly Entry[], wanted: number, { all, isSuper }: Identities): boolean {
  return isSuper || list.some((entry) => (entry.permissions & wanted) !== 0 && isFor(entry, all));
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
