/**
 * The owner of a data folder. `identity.json` exists from the first start on, and gets the cluster id when the member
 * joins its cluster. It is JSON because people look here first. The log, the watermark and the snapshot name their
 * owner too, so each can restore the others.
 */

import { crc32 } from "node:zlib";
import type { NodeId } from "../raft/types.ts";
import type { Disk } from "./disk/disk.ts";
import { replaceFile } from "./disk/files.ts";
import { StorageRefusal } from "./refusal.ts";
import type { DiskSteps } from "./steps.ts";

export const identityPath = "identity.json";

/** The format of every file in the folder. A folder of any other format is refused. */
export const storageFormat = 4;

/** Throws StorageRefusal for any other format. `file`: where the format was found. */
export function mustHaveOurFormat(format: number, file: string): void {
  if (format === storageFormat) return;
  const whose = format > storageFormat ? "a newer" : "an earlier";
  throw new StorageRefusal(
    `the data folder has format ${format} (${file}), and this version of Rollcall reads only format ${storageFormat}: start the member with ${whose} version, or give it an empty folder`,
  );
}

/** The member that wrote a file. The same in every file of a folder. */
export interface Owner {
  readonly clusterId: string;
  readonly memberId: NodeId;
  /** A random id of the folder: a member with a new folder counts as another member. */
  readonly incarnation: string;
}

export interface Identity {
  /** Null until the member belongs to a cluster. */
  readonly clusterId: string | null;
  readonly memberId: NodeId;
  readonly incarnation: string;
  /**
   * The cluster that this member has promised to join, and no other. Without meaning once it belongs to one.
   */
  readonly promisedClusterId: string | null;
}

export type IdentityReading =
  | { readonly kind: "missing" }
  /** The bytes are not what was written. */
  | { readonly kind: "damaged" }
  | { readonly kind: "read"; readonly identity: Identity };

/** Throws StorageRefusal when the folder has another format. */
export function readIdentity(disk: Disk): IdentityReading {
  const bytes = disk.read(identityPath);
  if (bytes === null) return { kind: "missing" };
  const value = parse(bytes);
  if (typeof value?.["formatVersion"] === "number") mustHaveOurFormat(value["formatVersion"], identityPath);
  const identity = value === null ? null : identityOf(value);
  if (identity === null || value?.["checksum"] !== sumOf(identity)) return { kind: "damaged" };
  return { kind: "read", identity };
}

export function* writeIdentity(disk: Disk, identity: Identity): DiskSteps {
  const fields = { formatVersion: storageFormat, ...identity, checksum: sumOf(identity) };
  yield* replaceFile(disk, identityPath, Buffer.from(`${JSON.stringify(fields, null, 2)}\n`));
}

function parse(bytes: Uint8Array): Record<string, unknown> | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes).toString());
    return typeof value === "object" && value !== null ? { ...value } : null;
  } catch {
    return null;
  }
}

function identityOf({
  clusterId,
  memberId,
  incarnation,
  promisedClusterId,
}: Record<string, unknown>): Identity | null {
  if (typeof memberId !== "string" || typeof incarnation !== "string") return null;
  if (clusterId !== null && typeof clusterId !== "string") return null;
  if (promisedClusterId !== null && typeof promisedClusterId !== "string") return null;
  return { clusterId, memberId, incarnation, promisedClusterId };
}

/** Over the fields in a fixed order, so that the layout of the file does not matter. */
function sumOf({ clusterId, memberId, incarnation, promisedClusterId }: Identity): string {
  const fields = [storageFormat, clusterId, memberId, incarnation, promisedClusterId];
  return crc32(JSON.stringify(fields)).toString(16).padStart(8, "0");
}

export interface OwnerEvidence {
  /** The member that wants to use the folder. */
  readonly memberId: NodeId;
  readonly identity: IdentityReading;
  readonly others: readonly { readonly file: string; readonly owner: Owner | null }[];
  /** Whether the folder has no log, no watermark and no snapshot. */
  readonly isEmpty: boolean;
  /** For an empty folder. */
  readonly newIncarnation: string;
}

export interface Ownership {
  readonly identity: Identity;
  /** Whether `identity.json` says something else, or nothing, and has to be written. */
  readonly isNews: boolean;
  /** Whether the cluster had to be learned from another file than `identity.json`. */
  readonly isRestored: boolean;
}

/**
 * Finds the owner of the folder from all files that name one. Throws StorageRefusal when it belongs to another
 * member, when two files disagree, or when nothing readable names an owner.
 */
export function findOwner(evidence: OwnerEvidence): Ownership {
  const { identity: reading, memberId } = evidence;
  const identity = reading.kind === "read" ? reading.identity : null;
  const owner = agreedOwner(evidence, identity);
  if (owner !== null) {
    const isNews = identity?.clusterId !== owner.clusterId;
    const promisedClusterId = identity?.promisedClusterId ?? null;
    return { identity: { ...owner, promisedClusterId }, isNews, isRestored: isNews };
  }
  if (identity !== null) return { identity, isNews: false, isRestored: false };
  if (reading.kind === "missing" && evidence.isEmpty) {
    const incarnation = evidence.newIncarnation;
    const fresh = { clusterId: null, memberId, incarnation, promisedClusterId: null };
    return { identity: fresh, isNews: true, isRestored: false };
  }
  throw new StorageRefusal(
    `the data folder's identity.json is ${reading.kind}, and no other file in the folder names its owner: empty the folder, and add ${memberId} to the cluster as a new member`,
  );
}

/** The owner on which all readable files agree; null when none names one. */
function agreedOwner({ memberId, others }: OwnerEvidence, identity: Identity | null): Owner | null {
  if (identity !== null) refuseOtherMember("identity.json", identity.memberId, memberId);
  const known: { readonly file: string; readonly owner: Owner }[] = [];
  if (identity !== null && identity.clusterId !== null) {
    const { clusterId, incarnation } = identity;
    known.push({ file: "identity.json", owner: { clusterId, memberId, incarnation } });
  }
  for (const { file, owner } of others) {
    if (owner === null) continue;
    refuseOtherMember(file, owner.memberId, memberId);
    if (identity !== null && identity.incarnation !== owner.incarnation)
      refuseMixture("identity.json", file, `incarnation ${identity.incarnation} and ${owner.incarnation}`);
    const first = known[0];
    if (first !== undefined && first.owner.clusterId !== owner.clusterId)
      refuseMixture(first.file, file, `cluster ${first.owner.clusterId} and ${owner.clusterId}`);
    if (first !== undefined && first.owner.incarnation !== owner.incarnation)
      refuseMixture(first.file, file, `incarnation ${first.owner.incarnation} and ${owner.incarnation}`);
    known.push({ file, owner });
  }
  return known[0]?.owner ?? null;
}

function refuseOtherMember(file: string, found: NodeId, expected: NodeId): void {
  if (found === expected) return;
  throw new StorageRefusal(
    `the data folder belongs to member ${found}, as ${file} says, and ${expected} cannot use it: give ${expected} a folder of its own, or start ${found}`,
  );
}

function refuseMixture(a: string, b: string, difference: string): never {
  throw new StorageRefusal(
    `the data folder mixes files of two different members (${a} and ${b} name ${difference}): put back the files that belong together`,
  );
}
