/** The certificate and key of one side of a TLS connection, and the CA that it trusts. Everything is PEM text. */
export interface TlsCredentials {
  /** The certificate, followed by those between it and its certificate authority (CA). */
  readonly cert: string;
  readonly key: string;
  /** The CA whose certificates are accepted from the other side. Null: the other side needs none. */
  readonly ca: string | null;
}

/** What a port accepts. `both`: plain connections and TLS, at the same port number. */
export type TlsMode = "plain" | "tls" | "both";
