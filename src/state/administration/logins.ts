/** The logins: short-lived secrets of stored tokens, each for one person. Each is one record. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import { type ChangedRecords, Recorded } from "../common/records.ts";
import { personFields, readPerson } from "./codec.ts";
import type { Login, LoginsView } from "./view.ts";

export class LoginRecord extends Recorded {
  readonly login: Login;

  constructor(login: Login) {
    super();
    this.login = login;
  }

  override get recordKey(): string {
    return `token-login/${this.login.digest}`;
  }

  override recordValue(): readonly unknown[] {
    const { digest, token, person, createdAt, expiresAt, renewalMs } = this.login;
    const fields = [digest, token, ...personFields(person), createdAt, expiresAt];
    return renewalMs === undefined ? fields : [...fields, renewalMs];
  }

  static read(fields: FieldReader): LoginRecord {
    return new LoginRecord({
      digest: fields.text(),
      token: fields.text(),
      person: readPerson(fields),
      createdAt: fields.integer(),
      expiresAt: fields.integer(),
      ...(fields.hasMore() && { renewalMs: fields.integer() }),
    });
  }
}

/** It has no index by person or token: logins are rare, and looking at all 20,000 takes under a millisecond. */
export class Logins implements LoginsView {
  readonly #changed: ChangedRecords;
  readonly #byDigest = new Map<string, LoginRecord>();
  edition: object = {};

  constructor(changed: ChangedRecords) {
    this.#changed = changed;
  }

  get size(): number {
    return this.#byDigest.size;
  }

  withDigest(digest: string): Login | null {
    return this.#byDigest.get(digest)?.login ?? null;
  }

  all(): readonly Login[] {
    const logins: Login[] = [];
    for (const { login } of this.#byDigest.values()) logins.push(login);
    return logins;
  }

  /** Replaces the login with this digest, if there is one. */
  put(login: Login): void {
    const former = this.#byDigest.get(login.digest);
    if (former !== undefined) this.#changed.remove(former);
    const record = new LoginRecord(login);
    this.load(record);
    this.#changed.put(record);
  }

  /** Returns how many it has removed. */
  removeAll(isEnded: (login: Login) => boolean): number {
    const ended = this.all().filter(isEnded);
    for (const { digest } of ended) {
      this.#changed.remove(this.#byDigest.get(digest)!);
      this.#byDigest.delete(digest);
    }
    if (ended.length > 0) this.edition = {};
    return ended.length;
  }

  load(record: LoginRecord): void {
    this.#byDigest.set(record.login.digest, record);
  }
}
