/** Who is behind a login: a human, a CI job or a pod. */

export interface Person {
  /** `ISSUER:SUBJECT`: the issuer's name in the token file, and the claim `sub`. Only this identifies the person. */
  readonly id: string;
  /** For display, such as an email address. Without one it is the id. */
  readonly name: string;
}

/** The author of a change, for histories. The words are part of the state. */
export function authorInWords(token: string | null, person: Pick<Person, "name"> | undefined): string | null {
  return person === undefined ? token : `${person.name} as ${token}`;
}

/** Begins the secret of every login. It tells a member that an unknown secret is a login that has ended. */
export const loginPrefix = "rollcall_login_";

/** Begins the refusal of such a secret. */
export const loginEnded = "This login has ended.";
