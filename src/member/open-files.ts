/**
 * How many connections this process can hold. Each takes a file descriptor, and so do the files of the log
 * and of the snapshot. Without a descriptor for these, a member could not write.
 */

export interface ConnectionLimits {
  /** Connections of clients, including watches and presence connections. */
  readonly clients: number;
  readonly watches: number;
  readonly presences: number;
  /** Connections of other members to this one. */
  readonly peers: number;
  /** Connections of health checks. */
  readonly probes: number;
}

/** For the data folder, the process itself, and its connections to other members. */
const ownFiles = 128;

/** Without a lower limit on files: presence connections, and those that have neither a watch nor presence. */
const presencesMax = 10_000;
const othersMax = 10_000;
/** The others need fewer when there are few: an idle connection is closed when a new one comes. */
const othersMin = 5_000;
const peersMax = 1_024;
const probesMax = 1_024;

/** The most files and connections that the system lets this process open (`ulimit -n`). */
export function openFilesMax(): number {
  const { report } = process;
  // Otherwise it looks up the names of all connected hosts. Node's types do not have it yet.
  Object.assign(report, { excludeNetwork: true });
  const { userLimits } = report.getReport() as unknown as {
    readonly userLimits: { readonly open_files: { readonly soft: number | "unlimited" } };
  };
  const { soft } = userLimits.open_files;
  return soft === "unlimited" ? Number.POSITIVE_INFINITY : soft;
}

/**
 * If there are too few descriptors for `watchesMax`, watches and presence connections get the same part of their
 * limits.
 */
export function connectionsWithin(filesMax: number, watchesMax: number): ConnectionLimits {
  const wanted = watchesMax + presencesMax + othersMax;
  const peers = Math.min(peersMax, Math.floor(filesMax / 4));
  const probes = Math.min(probesMax, Math.floor(filesMax / 32));
  const clients = Math.max(8, Math.min(wanted, filesMax - ownFiles - peers - probes));
  const share = Math.min(1, clients / (watchesMax + presencesMax + othersMin));
  const part = (max: number): number => Math.max(1, Math.floor(max * share));
  return { clients, watches: part(watchesMax), presences: part(presencesMax), peers, probes };
}

/** The `ulimit -n` with which `watchesMax` watches fit. */
export function filesNeeded(watchesMax: number): number {
  return watchesMax + presencesMax + othersMax + ownFiles + peersMax + probesMax;
}
