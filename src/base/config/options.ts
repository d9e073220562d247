/**
 * Every option of a member: its name, values, default and help. Flags, environment variables, the config
 * file, `--help` and the `Config` type all come from this table. Defaults repeat those of the parts that use
 * them, and a test compares the two.
 */

import { gatewayOptions } from "./gateways.ts";
import {
  address,
  bytes,
  choice,
  count,
  memberList,
  optionalName,
  milliseconds,
  nameList,
  networkList,
  optionalPath,
  optionalUrl,
  path,
  yesOrNo,
  type Option,
} from "./option-kinds.ts";
import { tlsModeList } from "./tls-modes.ts";

export const options = {
  id: optionalName(
    "This member's name, unique in the cluster. It is stored in the data folder and cannot be changed later.",
  ),
  data: path({
    fallback: "rollcall-data",
    help: "The folder with this member's log and state. A member refuses a folder that is in use, or that belongs to another member or cluster.",
  }),
  listen: address({
    fallback: { host: "127.0.0.1", port: 7401 },
    help: "The address for clients. Any address other than loopback also needs --auth-tokens-file.",
  }),
  peerListen: address({
    fallback: { host: "127.0.0.1", port: 7501 },
    help: "The address for the other members. Any address other than loopback also needs --peer-tls-cert-file or --peer-secret-file, because members trust each other.",
  }),
  advertise: optionalUrl(
    "The URL at which clients reach this member. Default: the host and port of --listen; if that host is 0.0.0.0, the host of this member's peer URL. After a change, the member announces the new URL to the cluster.",
  ),
  peerAdvertise: optionalUrl(
    "The URL at which the other members reach this one. Default: this member's entry in --members, or else --peer-listen. After a change, the member announces the new URL to the cluster.",
  ),
  members: memberList(
    "The members that create a new cluster together. Give every member the same list; all of them must be up for the first start. Later the list only helps to find the others: the cluster keeps its membership itself.",
  ),
  join: optionalUrl(
    "The client URL of any member of a running cluster. This member, with an empty data folder, asks to be added as a learner. Give --members or --join, not both.",
  ),
  peerSecretFile: optionalPath(
    "A file whose first line is a secret that all members share. Members prove to each other that they know it. During a rotation, a further line next=SECRET or previous=SECRET is accepted too. Without it, anyone who can reach the peer port is trusted.",
  ),
  authTokensFile: optionalPath(
    'A JSON file with the tokens that clients must send, as `rollcall tokens add --file` writes it: {"tokens": [{"name": "shop", "sha256": "...", "grants": {"read": ["services"], "write": ["services:shop-"]}}]}. The file has the SHA-256 of each token, never the token itself. Use the same file on every member. Without it, anyone who can reach --listen may do everything.',
  ),
  allowedHosts: nameList({
    fallback: [],
    help: "Host names by which browsers reach this member, such as registry.example.com. Other programs may use any name. Without --auth-tokens-file a member serves browsers only at IP addresses, localhost, names without a dot, the names in the URLs of the members, and these. Otherwise a web page could use the member through a browser on your network (DNS rebinding). Behind a proxy with plain http, the buttons of the console need it too, unless the proxy passes on the Host that the browser sent, with its port.",
  }),
  trustedProxies: networkList(
    "The addresses of your load balancers, such as 10.0.0.5/32. On their connections, a member takes the client's address from the PROXY protocol or from X-Forwarded-For. Anyone in these networks can claim any address, so list only the proxies. Default: none.",
  ),
  checkNetworks: networkList(
    "The networks that health checks may connect to. The rule applies to the resolved address, and again after each redirect. Default: every address except link-local ones and others where clouds keep their metadata service. Such a network must be listed by itself. Give every member the same list.",
  ),
  insecure: yesOrNo({
    fallback: "no",
    help: "yes: start even though anyone on the network gets full access, because --listen is not loopback and has no --auth-tokens-file, or --peer-listen has no --peer-tls-cert-file or --peer-secret-file. For trials only.",
  }),
  ...gatewayOptions,
  tlsCertFile: optionalPath(
    "The certificate of the client port, in PEM. With it, clients use https://, unless --tls-mode says otherwise. It needs --tls-key-file. All files with certificates, keys and tokens are read again when they change, at the latest after 10 s, and at once after SIGHUP. Connections stay open.",
  ),
  tlsKeyFile: optionalPath("The private key of --tls-cert-file, in PEM."),
  tlsMode: tlsModeList(
    "What each client port accepts when there is a --tls-cert-file. both takes TLS and plain connections at the same port, so that clients can move one by one. An entry without PORT applies to all other ports, as in both,etcd=tls. native is the port of --listen. Without --tls-cert-file, every port is plain.",
  ),
  tlsCaFile: optionalPath(
    "The certificate authority of clients, in PEM. A client with a certificate from this CA needs no token: it has the rights of the token, stored or in --auth-tokens-file, whose name is the common name (CN) of the certificate.",
  ),
  peerTlsCertFile: optionalPath(
    "This member's certificate for the peer port, in PEM. With it, members only talk over TLS, and their URLs begin with https://, unless --peer-tls-mode is both. It needs --peer-tls-key-file and --peer-tls-ca-file. It must be valid for servers and for clients. Use it on every member.",
  ),
  peerTlsKeyFile: optionalPath("The private key of --peer-tls-cert-file, in PEM."),
  peerTlsCaFile: optionalPath(
    "The certificate authority of the members, in PEM. Use a dedicated CA: any server certificate that it signs is accepted as a member.",
  ),
  peerTlsMode: choice({
    of: ["tls", "both"],
    fallback: "tls",
    help: "both: while a running cluster moves to TLS or back. The peer port also accepts plain connections, and this member talks without TLS to a member with which TLS fails. Peer URLs begin with http://. It needs --peer-tls-cert-file.",
  }),
  joinTokenFile: optionalPath(
    "A file whose first line is the token that --join sends. The token needs the rights read and operate. Only for clusters with --auth-tokens-file.",
  ),
  tickMs: milliseconds({
    fallback: 50,
    min: 5,
    max: 1_000,
    help: "The interval of Raft's clock. --heartbeat-ms and --election-ms are rounded up to whole ticks.",
  }),
  heartbeatMs: milliseconds({
    fallback: 100,
    min: 5,
    max: 10_000,
    help: "The interval of the leader's heartbeats. Shorter intervals cost more messages.",
  }),
  electionMs: milliseconds({
    fallback: 1_000,
    min: 50,
    max: 60_000,
    help: "The election timeout: followers that hear nothing from the leader start an election after one to two times this. A crashed leader is noticed at once, because its connections close. If this is shorter than the pauses of your machines or network, healthy leaders are replaced.",
  }),
  electionGraceMs: milliseconds({
    fallback: 2_000,
    min: 0,
    max: 60_000,
    help: "How long a new leader pauses all leases, so that clients can find it and renew in time. After a failover, dead instances stay listed that much longer.",
  }),
  shutdownMs: milliseconds({
    fallback: 9_000,
    min: 100,
    max: 60_000,
    help: "The longest time for a graceful stop after SIGTERM. Then the process exits anyway. Container platforms usually kill it after 10 s.",
  }),
  shutdownDelayMs: milliseconds({
    fallback: 0,
    min: 0,
    max: 300_000,
    help: "How long a member keeps serving after SIGTERM while it reports that it is not ready. Set it to the time that your load balancer needs to stop sending it new connections. It is added to --shutdown-ms.",
  }),
  renewalWindowMs: milliseconds({
    fallback: 5,
    min: 0,
    max: 1_000,
    help: "The longest time that a member collects lease renewals into a batch while the previous batch is in flight. Otherwise it waits 1 ms. A longer time makes renewals cheaper under load, and can delay each by this time. Before that, a renewal whose lease has time to spare may wait up to 100 ms for others. With 0 it does not.",
  }),
  flushIntervalMs: milliseconds({
    fallback: 5_000,
    min: 10,
    max: 60_000,
    help: "How often changes are written to the state snapshot. A longer interval means fewer writes, and more log to replay after a crash. Nothing is lost either way.",
  }),
  segmentBytes: bytes({
    fallback: 64 * 1024 * 1024,
    min: 64 * 1024,
    max: 1024 * 1024 * 1024,
    help: "The size of one log file. Old files are deleted as a whole, so smaller files free disk space sooner.",
  }),
  retainEntries: count({
    fallback: 10_000,
    min: 0,
    max: 10_000_000,
    help: "How many log entries to keep for members that are behind. With fewer entries, a member that was down needs a full snapshot more often.",
  }),
  diskStallMs: milliseconds({
    fallback: 4_000,
    min: 100,
    max: 600_000,
    help: "When a disk write takes longer than this, the member gives up leadership until the write completes.",
  }),
  diskSlowMs: milliseconds({
    fallback: 100,
    min: 1,
    max: 600_000,
    help: "When the leader's disk writes take longer than this, it transfers leadership to a member whose disk is at least four times faster, at most once a minute.",
  }),
  diskSoftBytes: bytes({
    fallback: 128 * 1024 * 1024,
    min: 0,
    max: 512 * 1024 ** 4,
    help: "With less free disk space than this, new registrations are refused with status 507. Renewals, deregistrations, and registrations of instances that are listed still work.",
  }),
  diskReserveBytes: bytes({
    fallback: 64 * 1024 * 1024,
    min: 0,
    max: 1024 * 1024 * 1024 * 1024,
    help: "The size of a reserve file in the data folder, which is deleted when the disk is full, so that the member can still write. 0 for none.",
  }),
  requestsMax: count({
    fallback: 10_000,
    min: 10,
    max: 1_000_000,
    help: "The maximum number of concurrent client requests. A fifth is reserved for renewals and deregistrations. Further requests are refused with status 503 and Retry-After. Those of etcd, ZooKeeper, Consul and Nacos first wait for up to 20 s.",
  }),
  readsPerSecondMax: count({
    fallback: 0,
    min: 0,
    max: 1_000_000,
    help: "The rate limit for reads at this member, per token, and without a token per address. Further reads are refused with status 429 and Retry-After. Those of etcd, Consul and Nacos first wait for up to 20 s. 0 for no limit.",
  }),
  writesPerSecondMax: count({
    fallback: 0,
    min: 0,
    max: 1_000_000,
    help: "The rate limit for writes at this member, per token, and without a token per address. Further writes are treated like further reads. Renewals and deregistrations are never limited. 0 for no limit.",
  }),
  watchesMax: count({
    fallback: 20_000,
    min: 1,
    max: 1_000_000,
    help: "The maximum number of open watches and long polls. An eighth more are kept for the tokens that hold few. Each needs memory and a file descriptor: with a low `ulimit -n` the member accepts fewer, and its first log line says how many.",
  }),
  pendingWritesMax: count({
    fallback: 20_000,
    min: 16,
    max: 1_000_000,
    help: "The maximum number of pending writes at this member. Further writes are refused with status 503 and Retry-After.",
  }),
  backupDir: optionalPath(
    "The folder for scheduled backups, which this member writes by itself. Use a different disk from --data. Off by default.",
  ),
  backupIntervalMs: milliseconds({
    fallback: 3_600_000,
    min: 1_000,
    max: 30 * 86_400_000,
    help: "The time between two scheduled backups.",
  }),
  backupKeep: count({
    fallback: 24,
    min: 1,
    max: 10_000,
    help: "How many scheduled backups to keep. The member deletes its older backups of the same cluster, and no other files.",
  }),
  logLevel: choice({
    of: ["debug", "info", "warn", "error"],
    fallback: "info",
    help: "The lowest level that is logged. debug slows down a busy member.",
  }),
  logFormat: choice({
    of: ["auto", "json", "pretty"],
    fallback: "auto",
    help: "json: one JSON object per line. pretty: for people. auto: pretty if standard output is a terminal, json otherwise.",
  }),
} as const satisfies Record<string, Option<unknown>>;

export type OptionName = keyof typeof options;

/** All options with their values, validated one by one and together. */
export type Config = {
  readonly [Name in OptionName]: (typeof options)[Name] extends Option<infer Value> ? Value : never;
};

export const optionNames = Object.keys(options) as OptionName[];

/** `electionMs` as `election-ms`, the flag without its dashes. */
export function flagOf(name: OptionName): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** `electionMs` as `ROLLCALL_ELECTION_MS`. */
export function variableOf(name: OptionName): string {
  return `ROLLCALL_${flagOf(name).replaceAll("-", "_").toUpperCase()}`;
}

export function defaultConfig(): Config {
  return Object.fromEntries(optionNames.map((name) => [name, options[name].fallback])) as Config;
}
