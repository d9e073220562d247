/** A key with its record. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { Recorded } from "../common/records.ts";
import type { Usage } from "../common/usage.ts";
import { declarationFields, readDeclaration } from "../registry/codec.ts";
import type { Declaration } from "../registry/model.ts";
import { keyFields, readKey } from "./codec.ts";
import type { Key } from "./model.ts";

/** Each write of a key makes a new one, because events keep the old one. */
export class StoredKey extends Recorded implements Key {
  // In the order of the codec, so that V8 uses few hidden classes.
  readonly name: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string;
  readonly createdAt: number;
  readonly modifiedAt: number;
  readonly value: Uint8Array;
  /** See `incarnation`. Private, because events show keys as they are in the model. */
  #incarnation = 0;
  #displaced: Declaration | null = null;
  readonly #owner: string | null;

  constructor(key: Key, owner: string | null) {
    super();
    this.#owner = owner;
    this.name = key.name;
    this.createRevision = key.createRevision;
    this.modRevision = key.modRevision;
    this.version = key.version;
    this.lease = key.lease;
    this.createdAt = key.createdAt;
    this.modifiedAt = key.modifiedAt;
    this.value = key.value;
  }

  /** The incarnation of the instance that it describes; 0 for none. Set once the instance is registered. */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** What it declares, if another key has changed the instance since. Otherwise null: the instance has it. */
  get displaced(): Declaration | null {
    return this.#displaced;
  }

  announce(incarnation: number, displaced: Declaration | null = null): void {
    this.#incarnation = incarnation;
    this.#displaced = displaced;
  }

  /** The name of the token that wrote its value. */
  get owner(): string | null {
    return this.#owner;
  }

  /** Older releases cannot read the owner. `owned-key` sorts after `meta`, so they ask for an upgrade first. */
  override get recordKey(): string {
    return `${this.#owner === null ? "key" : "owned-key"}/${this.name}`;
  }

  override recordValue(): readonly unknown[] {
    if (this.#displaced !== null)
      return [this.incarnation, keyFields(this), this.#owner, declarationFields(this.#displaced)];
    return [this.incarnation, keyFields(this), ...(this.#owner === null ? [] : [this.#owner])];
  }

  /** @param share Returns an equal key whose name and value are in memory already, if there is one. */
  static read(fields: FieldReader, usage: Usage, share: (key: Key) => Key): StoredKey {
    const incarnation = fields.integer();
    const key = new StoredKey(
      share(fields.nested("key", readKey)),
      fields.hasMore() ? usage.sharedName(fields.textOrNull()) : null,
    );
    key.announce(incarnation, fields.hasMore() ? fields.nested("declaration", readDeclaration) : null);
    return key;
  }
}

export function newestFirst<One extends Key>(keys: readonly One[]): One[] {
  return keys.toSorted((left, right) => right.modRevision - left.modRevision);
}
