/** Who is behind a login: a human, a CI job or a pod. */

export interface Person {
  /** `ISSUER:SUBJECT`: the issuer's name in the token file, and the claim `sub`. Only this identifies the person. */
  readonly id: string;
  /** For display, such as an email address. Without one it is the id. */
  readonly name: string;
}

/** Never the name alone: at many issuers people choose their own, and only the subject is unique (OpenID Connect Core, 5.7). */
export function personInWords({ id, name }: Person): string {
  return name === id ? id : `${name} (${id})`;
}

/** The author of a change, for histories and the audit trail. The words are part of the state. */
export function authorInWords(token: string | null, person: Person | undefined): string | null {
  return person === undefined ? token : `${personInWords(person)} as ${token}`;
}

/** Begins the secret of every login. It tells a member that an unknown secret is a login that has ended. */
export const loginPrefix = "rollcall_login_";
