/** The settings of Consul's agent that ours uses. A setting that no file has is absent. */

export interface Settings {
  readonly nodeName?: string;
  readonly nodeMeta?: Readonly<Record<string, string>>;
  readonly datacenter?: string;
  readonly dataDir?: string;
  /** These five are as written, so they may be templates: `{{ GetPrivateIP }}`. */
  readonly advertiseAddr?: string;
  readonly bindAddr?: string;
  readonly clientAddr?: string;
  readonly httpAddr?: string;
  readonly dnsAddr?: string;
  /** -1 turns the port off. */
  readonly httpPort?: number;
  readonly dnsPort?: number;
  readonly caFile?: string;
  /** `verify_outgoing` or the like. The agent must refuse members without TLS. */
  readonly requiresTls?: boolean;
  readonly agentToken?: string;
  readonly defaultToken?: string;
  readonly dnsToken?: string;
  /** For the definitions in files that have no token of their own. */
  readonly fileToken?: string;
  /** With `deny`, the operator expects that the members ask for tokens. */
  readonly defaultPolicy?: string;
  /** With `deny`, no remembered rights count while the cluster is away. */
  readonly downPolicy?: string;
  readonly allowsScripts?: boolean;
}
