/** The members' shared secret. A member signs with `current`. During a rotation it also accepts the other two. */
export interface PeerSecrets {
  readonly current: string;
  readonly next: string | null;
  readonly previous: string | null;
}
