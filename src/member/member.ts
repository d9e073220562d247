/**
 * The life of one member process. `create` opens the data folder, `start` opens the ports and enters the
 * cluster, `stop` ends it gracefully. `main.ts` and the tests use the same three calls.
 */

import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { wipedCheck } from "../api/diagnosis/cluster.ts";
import { foreignCallChecks } from "../api/diagnosis/two-clusters.ts";
import type { ReadinessCheck } from "../api/types.ts";
import { advertisedUrls, knownHostNames, type Urls } from "../base/config/addresses.ts";
import { protocolTraits } from "../base/config/gateways.ts";
import { options, type Config } from "../base/config/options.ts";
import { readJoinToken } from "../base/config/read-file.ts";
import { folderError, openPort, StartError } from "../base/config/start-error.ts";
import { tlsModeOf, protocolsWithOptionalTls } from "../base/config/tls-modes.ts";
import { isLoopback } from "../base/config/validate.ts";
import { hostOfUrl } from "../base/lib/host-and-port.ts";
import { ownVersion } from "../base/config/package.ts";
import { runHealthChecks } from "./probes/health-checks.ts";
import { openApiDocument } from "../protocols/native/docs/openapi.ts";
import { ownWorkInTurns } from "../serving/overload/long-work.ts";
import { storeEndpoints, nativeRoutes } from "../protocols/native/endpoints.ts";
import type { Route } from "../serving/listeners/http/endpoint.ts";
import { MemberCore } from "../serving/core.ts";
import { createHttpServer, type HttpServer } from "../serving/listeners/http/http-server.ts";
import { defaultAdmissionLimits } from "../serving/overload/admission.ts";
import type { Logger } from "../base/observability/logger.ts";
import { Metrics } from "../serving/metrics/metrics.ts";
import { Bootstrap, type BootstrapState } from "../cluster/replica/bootstrap/bootstrap.ts";
import { formerCluster, JoinClient } from "../cluster/replica/bootstrap/join-client.ts";
import type { Disagreement } from "../cluster/replica/observer.ts";
import { Replica, stateDiffers } from "../cluster/replica/replica.ts";
import { defaultReplicaSettings, type ReplicaSettings } from "../cluster/replica/settings.ts";
import { loadRegistry } from "../cluster/replica/snapshots/load-registry.ts";
import { eventLoop } from "../cluster/runtime/event-loop.ts";
import { oldHeapLimitBytes, ownMemory, ProcessMemoryGauge } from "../cluster/runtime/memory.ts";
import { nodeClock, nodeScheduler } from "../cluster/runtime/node-runtime.ts";
import { every } from "../cluster/runtime/wake-ups.ts";
import { NodeDiskVolume } from "../cluster/storage/disk/disk-space.ts";
import type { FolderPresence } from "../cluster/storage/disk/folder-presence.ts";
import { openMemberStorage, type OpenedStorage } from "../cluster/storage/open-member.ts";
import { StorageRefusal } from "../cluster/storage/refusal.ts";
import { keptInWords, markWrongState } from "../cluster/storage/wrong-state.ts";
import { HttpPeerNetwork } from "../cluster/transport/http-peer-network.ts";
import { PeerSecret } from "./peer-secret.ts";
import { trustedCasIn } from "./pem.ts";
import { CertificateExpiry } from "./certificate-expiry.ts";
import { CredentialFiles, readAccess, type Access, type Credentials } from "./credentials.ts";
import { connectionsWithin, filesNeeded, openFilesMax } from "./open-files.ts";
import { HeldExpiry } from "../serving/reads/held-expiry.ts";
import { LoginRenewals, renewalsEveryMs } from "../serving/access/login-renewals.ts";
import { LoginExchange } from "../serving/logins/exchange.ts";
import { loginExpiryEveryMs, removeExpiredLogins } from "../serving/logins/ending.ts";
import { unknownStaleMs } from "../serving/member.ts";
import { CpuShortage } from "./cpu-shortage.ts";
import { HoldLog, holdLogEveryMs } from "./hold-log.ts";
import { LogEvents, logRecovered, logRecovery } from "./log-events.ts";
import { sampleOf } from "./member-sample.ts";
import { gatewayRoutes, startGateways } from "./gateways.ts";
import { setupOf } from "./setup.ts";
import { permanentRenewalMs, renewPermanentInstances } from "./permanent-instances.ts";
import { Rejoining, rejoiningTickMs } from "./rejoining.ts";
import { backupTickMs, ScheduledBackups } from "./scheduled-backups.ts";
import { LostFiles } from "./lost-files.ts";
import { NextStart, type OptionsFile } from "./next-start.ts";
import { Garbage, garbageTickMs } from "./garbage.ts";
import { Succession, successionTickMs } from "./succession.ts";
import { EarlierBackups, earlierBackupsEveryMs } from "./earlier-backups.ts";
import { originOf } from "../state/machine/origin.ts";
import { RollcallError } from "../base/lib/errors.ts";
import { rollcall } from "../base/lib/own-command.ts";

type MemberConfig = Config & { readonly id: string };

/** An event-loop lag that is worth a log line, milliseconds. */
const reportedLagMs = 1_000;

/** How often files with certificates and tokens are checked for changes, milliseconds. */
const credentialsCheckMs = 10_000;

/** How often a certificate that expires soon is logged, milliseconds. */
const certificateWarningMs = 86_400_000;

/** How often a member looks whether its data folder is still there, milliseconds. */
const folderCheckMs = 1_000;

/** The same while it writes nothing. Each look wakes a thread. */
const folderCheckAtRestMs = 5_000;

/** How long a founder listens for an earlier cluster, milliseconds. Its members try again at least every 3 s. */
const founderListensMs = 4_000;

/** By these shares of `--shutdown-ms`, the clients have been handed over, and their last requests have ended. */
const stopShares = { handOver: 0.55, requests: 0.75 };

const seedIsUnused =
  "Its restored state is not used while that cluster runs. Add it to that cluster, unless you want to undo all writes since that state. For that, stop all members, and restore on each";

const cannotContinue = "This member could not continue; its log says why.";

export class Member {
  /** Resolves when the member has stopped. Rejects with a StartError when it cannot continue. */
  readonly ended: Promise<void>;
  readonly #config: MemberConfig;
  readonly #logger: Logger;
  readonly #storage: OpenedStorage;
  #folder: FolderPresence | null = null;
  #lostFiles: LostFiles | null = null;
  readonly #version = ownVersion();
  readonly #metrics: Metrics;
  readonly #network: HttpPeerNetwork;
  readonly #core: MemberCore;
  readonly #http: HttpServer;
  readonly #end = Promise.withResolvers<void>();
  /** Stops every timer and listener that this class has started. The jobs of `#core` stop earlier, with the ports. */
  readonly #jobs = new DisposableStack();
  readonly #peerSecret: PeerSecret | null;
  readonly #credentialFiles: CredentialFiles;
  readonly #nextStart: NextStart;
  #bootstrap: Bootstrap | null = null;
  #replica: Replica | null = null;
  /** Made for the first request. It never changes. */
  #openApi: Promise<object> | null = null;
  #backups: ScheduledBackups | null = null;
  #earlierBackups: EarlierBackups | null = null;
  #succession: Succession | null = null;
  #rejoining: Rejoining | null = null;
  /** Entering the cluster, which may take until other members are up. Never rejects. */
  #entering: Promise<void> = Promise.resolve();
  /** Its state is wrong and its folder has no mark, so a restart by a supervisor would serve that state. */
  #mustStayUp = false;
  #stopping: Promise<void> | null = null;

  /**
   * Opens the data folder. Rejects with a StartError when the folder, or a file that the options name, cannot
   * be used.
   */
  static async create(
    config: Config,
    logger: Logger,
    optionsFile: OptionsFile | null = null,
  ): Promise<Member> {
    const { id } = config;
    if (id === null) throw new StartError("--id is missing.");
    const access = readAccess(config, logger);
    const routes = [...nativeRoutes, ...storeEndpoints, ...(await gatewayRoutes(config))];
    const storage = await openStorage({ ...config, id });
    return new Member({ ...config, id }, logger, storage, access, routes, optionsFile);
  }

  private constructor(
    config: MemberConfig,
    logger: Logger,
    storage: OpenedStorage,
    access: Access,
    routes: readonly Route[],
    optionsFile: OptionsFile | null,
  ) {
    this.#config = config;
    this.#logger = logger;
    this.#storage = storage;
    this.ended = this.#end.promise;
    this.#metrics = new Metrics({ member: config.id, version: this.#version });
    const filesMax = openFilesMax();
    const limits = connectionsWithin(filesMax, config.watchesMax);
    logger.info({ openFiles: filesMax, ...limits }, "limits of open files and connections");
    // With the default it takes as many as fit.
    if (limits.watches < config.watchesMax && config.watchesMax !== options.watchesMax.fallback)
      logger.warn(
        {
          watchesMax: config.watchesMax,
          watches: limits.watches,
          neededOpenFiles: filesNeeded(config.watchesMax),
        },
        "too few file descriptors for --watches-max: raise the limit with ulimit -n, or LimitNOFILE of systemd",
      );
    this.#network = new HttpPeerNetwork({
      self: { id: config.id, incarnation: storage.identity.incarnation, version: this.#version },
      clusterId: storage.identity.clusterId,
      listen: config.peerListen,
      peers: config.members,
      secret: access.secrets?.current ?? null,
      limits: { connectionsMax: limits.peers },
      tls: access.peerTls,
      tlsMode: config.peerTlsMode,
      logger: logger.child({ component: "transport" }),
    });
    const probeAgain = (): void => this.#replica?.credentialsChanged();
    this.#peerSecret =
      access.secrets &&
      new PeerSecret(config.peerSecretFile!, access.secrets, this.#network, logger, probeAgain);
    this.#nextStart = new NextStart(config, optionsFile, logger);
    const certificates = new CertificateExpiry(config, logger, this.#metrics);
    certificates.update(access);
    this.#every(certificateWarningMs, () => certificates.log());
    this.#core = new MemberCore({
      logger: logger.child({ component: "http" }),
      metrics: this.#metrics,
      memberId: config.id,
      traits: protocolTraits,
      tokens: access.tokens,
      hasRenewalRounds: config.renewalWindowMs > 0,
      tlsOptional: protocolsWithOptionalTls(config),
      processChecks: () => [
        ...[this.#rejoining, certificates, cpu, this.#backups].flatMap((part) => part?.checks() ?? []),
        ...this.#checksOfPeers(),
      ],
      operatorChecks: () => [
        ...(this.#lostFiles?.checks() ?? []),
        ...(this.#replica === null ? [] : this.#nextStart.checks(this.#replica.status.membership)),
        ...this.#checksOfOtherClusters(),
      ],
      confirmWeaknesses: async () => {
        await Promise.all([this.reloadCredentials(), this.#checkFolder()]);
        return this.#replica?.confirmWeaknesses() ?? [];
      },
      rates: { reads: config.readsPerSecondMax, writes: config.writesPerSecondMax },
      watchLimits: { streamsMax: limits.watches, namesBytesMax: oldHeapLimitBytes() / 4 },
      presenceLimits: { sessionsMax: limits.presences },
      admissionLimits: {
        ...defaultAdmissionLimits,
        requestsMax: config.requestsMax,
        reserved: Math.floor(config.requestsMax / 5),
      },
    });
    const cpu: CpuShortage = new CpuShortage(config.id, logger, this.#core.requests);
    this.#http = createHttpServer(this.#core, {
      listen: config.listen,
      routes,
      openapi: () => (this.#openApi ??= ownWorkInTurns(openApiDocument(storeEndpoints))),
      tls: access.tls,
      mode: tlsModeOf(config, "native"),
      trustedProxies: config.trustedProxies,
      hostNames: knownHostNames(config),
      allowedHosts: config.allowedHosts,
      connectionsMax: limits.clients,
    });
    this.#core.every("renewals of permanent instances", permanentRenewalMs, renewPermanentInstances);
    this.#core.shared(LoginExchange).setIssuers(access.issuers);
    this.#core.setup = setupOf(config, access);
    this.#core.whileLeader("expiry of logins", loginExpiryEveryMs, removeExpiredLogins);
    this.#core.every("renewal of logins", renewalsEveryMs, (own) =>
      own.core.shared(LoginRenewals).renew(own),
    );
    this.#core.every("counts of requests", 1_000, ({ core }) => core.requests.age());
    const noteCas = ({ tls }: Credentials): void => {
      this.#core.endingCredentials.cas = trustedCasIn(tls?.ca);
    };
    noteCas(access);
    const holdLog = new HoldLog(logger);
    this.#core.every("log of holds", holdLogEveryMs, ({ core, member }) => {
      // A member that replays its log would report the past as news.
      if (member.staleMs() !== unknownStaleMs) holdLog.check(core.shared(HeldExpiry).report());
    });
    this.#credentialFiles = new CredentialFiles(config, logger, (changed) => {
      const { tokens, issuers, tls, peerTls } = changed;
      certificates.update(changed);
      noteCas(changed);
      this.#core.setTokens(tokens);
      this.#core.setup = setupOf(config, changed);
      this.#core.shared(LoginExchange).setIssuers(issuers);
      if (tls !== null) this.#http.setTls(tls);
      if (peerTls !== null) this.#network.setTls(peerTls);
      probeAgain();
    });
    this.#every(credentialsCheckMs, () => void this.reloadCredentials());
    const stopLagReports = eventLoop.onLag(0, ({ lagMs, workMs }) => {
      cpu.update(this.#core.lag);
      this.#metrics.loopLag.record(lagMs);
      // Operators who read about an election want to know that this process was paused.
      if (lagMs >= reportedLagMs)
        logger.warn({ lagMs: Math.round(lagMs), workMs: Math.round(workMs) }, "event loop was blocked");
    });
    this.#jobs.defer(stopLagReports);
  }

  /** Runs `task` until the member stops, or until the returned function is called. */
  #every(ms: number, task: () => void): () => void {
    const stop = every(ms, task);
    this.#jobs.defer(stop);
    return stop;
  }

  /**
   * Resolves once both ports are open, with the addresses at which the member is reached. The member then
   * enters its cluster by itself, which can take until the others are up. Rejects with a StartError, and is
   * stopped, when a port cannot be used.
   */
  async start(): Promise<Urls> {
    const { id, listen, peerListen, members, join, joinTokenFile } = this.#config;
    try {
      // A member that has joined needs no token, and one that waits to be replaced can do without.
      const { identity, kept } = this.#storage;
      const readsToken =
        joinTokenFile !== null && identity.clusterId === null && (kept === null || existsSync(joinTokenFile));
      const joinToken = readsToken ? readJoinToken(joinTokenFile) : null;
      const client = await openPort("--listen", listen, () => this.#http.start());
      await startGateways(this.#config, this.#core, this.#http);
      const peer = await openPort("--peer-listen", peerListen, () => this.#network.listen());
      const urls = advertisedUrls(this.#config, { client: client.port, peer: peer.port });
      const { incarnation, clusterId } = identity;
      this.#logger.info(
        { ...urls, version: this.#version, pid: process.pid, incarnation, clusterId },
        "started",
      );
      logRecovery(this.#storage, this.#logger);
      const toJoin = join === null ? null : new JoinClient(join, joinToken);
      this.#bootstrap = new Bootstrap({
        memberId: id,
        ...urls,
        // With a list that names only itself, a member that waits to be replaced would create an empty cluster.
        list: kept === null ? members : [],
        join: kept === null ? toJoin : formerCluster([...kept.peers, ...members], toJoin),
        store: this.#storage,
        client: this.#network.bootstrap,
        calls: () => this.#network.foreignCalls(),
        // A member on loopback is for trials, which should start at once.
        listenMs: isLoopback(hostOfUrl(urls.peerUrl)) ? 0 : founderListensMs,
        scheduler: nodeScheduler,
        drawClusterId: randomUUID,
        onState: (state) => this.#reportWaiting(state, urls),
      });
      this.#network.serveBootstrap(this.#bootstrap);
      this.#entering = this.#enterCluster(this.#bootstrap, urls).catch((error: unknown) => this.#fail(error));
      return urls;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Takes over changed certificates, tokens and peer secrets now. Only connections of removed tokens end. */
  async reloadCredentials(): Promise<void> {
    await Promise.all([this.#credentialFiles.check(), this.#peerSecret?.reload(), this.#nextStart.check()]);
  }

  #checksOfOtherClusters(): readonly ReadinessCheck[] {
    if (this.#replica === null) return [];
    const { id, registry } = this.#replica;
    return [
      ...[this.#succession, this.#earlierBackups].flatMap((part) => part?.checks() ?? []),
      ...foreignCallChecks(id, this.#network.foreignCalls(), originOf(registry)?.clusterId),
    ];
  }

  #checksOfPeers(): readonly ReadinessCheck[] {
    if (this.#replica === null) return [];
    const { status, wipedPeers } = this.#replica;
    const others = status.membership.members.filter(({ id }) => id !== status.id);
    return [...wipedPeers.map(wipedCheck), ...(this.#peerSecret?.checks(others) ?? [])];
  }

  /**
   * Stops the member gracefully: transfers leadership, finishes requests, makes everything durable. May be
   * called again, but not while `start` is under way.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop().then(this.#end.resolve, this.#end.reject);
    return this.#stopping;
  }

  async #enterCluster(bootstrap: Bootstrap, urls: Urls): Promise<void> {
    const { clusterId } = this.#storage.identity;
    const isNew = clusterId === null;
    if (isNew) await bootstrap.run();
    if (this.#stopping !== null) return;
    if (isNew) this.#logger.info({ clusterId: this.#storage.identity.clusterId }, "joined cluster");
    await this.#runReplica(bootstrap, urls, isNew);
  }

  /** Builds the replica from what storage has recovered, and connects it to both ports. */
  async #runReplica(bootstrap: Bootstrap, urls: Urls, isNew: boolean): Promise<void> {
    const { identity, log, state, recovered, report } = this.#storage;
    if (identity.clusterId === null || log === null || state === null || recovered === null) {
      throw new Error("a member of a cluster has a log and a state snapshot");
    }
    const { clusterId, incarnation } = identity;
    const { id, data, diskReserveBytes, tickMs } = this.#config;
    const startedMs = nodeClock.monotonicMs();
    const settings = replicaSettings(this.#config);
    const registry = await loadRegistry(recovered.snapshot, settings.loadStepsPerTurn);
    if (this.#stopping !== null) return;
    const observer = new LogEvents({
      id,
      logger: this.#logger.child({ component: "raft" }),
      metrics: this.#metrics,
      onWrongState: (disagreement) => this.#withdraw(replica, disagreement),
      onFatal: () => {
        if (!this.#mustStayUp) this.#end.reject(new StartError(cannotContinue));
      },
    });
    const ports = {
      log,
      state,
      peers: this.#network,
      newcomers: this.#network.bootstrap,
      clock: nodeClock,
      scheduler: nodeScheduler,
      lag: this.#core.lag,
      random: Math.random,
      volume: new NodeDiskVolume(data, diskReserveBytes),
      memory: new ProcessMemoryGauge(ownMemory()),
    };
    const self = { id, incarnation, ...urls };
    const replica: Replica = new Replica(
      { self, clusterId, version: this.#version, ports, settings, observer },
      { boot: recovered.boot, base: recovered.snapshot.base, registry },
    );
    if (!isNew) logRecovered(replica, report.tookMs + nodeClock.monotonicMs() - startedMs, this.#logger);
    this.#storage.forgetRecovered();
    if (!(await this.#mayTakePart(bootstrap, replica, isNew))) return;
    this.#replica = replica;
    bootstrap.setReplica(replica);
    this.#metrics.sampleWith(() => sampleOf(replica, this.#network));
    const rejoining = new Rejoining(replica, this.#network, nodeClock, this.#logger);
    this.#rejoining = rejoining;
    this.#serveWithState(replica);
    this.#network.start(clusterId, replica);
    replica.start();
    this.#scheduleBackups(replica);
    this.#watchFolder(replica);
    // At once, because a member that is the only voter stands for election with its first tick.
    replica.tick();
    this.#every(tickMs, () => replica.tick());
    const stopRejoining = this.#every(rejoiningTickMs, () =>
      rejoining.isOver ? stopRejoining() : void rejoining.tick(),
    );
    const garbage = new Garbage(replica);
    this.#every(garbageTickMs, () => garbage.tick());
    const stopChecks = runHealthChecks(replica, {
      networks: this.#config.checkNetworks,
      openMax: connectionsWithin(openFilesMax(), this.#config.watchesMax).probes,
      onProbe: (kind, outcome, delayMs) => this.#metrics.probeEnded(kind, outcome, delayMs),
    });
    this.#jobs.defer(stopChecks);
  }

  /** False if a restore has replaced the cluster. The member then stays up, so that a supervisor does not restart it forever. */
  async #mayTakePart(bootstrap: Bootstrap, replica: Replica, isNew: boolean): Promise<boolean> {
    const succession = new Succession(this.#config, replica, this.#network, this.#logger);
    this.#succession = succession;
    bootstrap.setSuccession(succession);
    await succession.start(isNew);
    if (succession.refusal !== null) {
      this.#logger.error({ reason: succession.refusal }, "replaced by another cluster");
      this.#core.setWaiting([succession.refusal]);
      return false;
    }
    this.#core.every("search for a successor", successionTickMs, async () => {
      if (succession.refusal !== null) return;
      await succession.tick();
      if (succession.refusal !== null) this.#leaveForSuccessor(succession.refusal);
    });
    return this.#stopping === null;
  }

  /** Ends the process, because only closed connections send the clients of every protocol to another member. */
  #leaveForSuccessor(reason: string): void {
    this.#logger.error({ reason }, "replaced by another cluster");
    this.#core.refuseAll(new RollcallError("unavailable", reason));
    this.#end.reject(new StartError(cannotContinue));
  }

  /** A new learner serves only when it has a state, because its lists would be empty. */
  #serveWithState(replica: Replica): void {
    const lacksState = (): boolean => {
      const { membership, lastIndex, recovering } = replica.status;
      return lastIndex <= 1 && !recovering && !membership.voters.includes(replica.id);
    };
    const look = (): void => {
      const [sender = "the leader"] = replica.status.membership.voters;
      if (lacksState())
        return this.#core.setWaiting([`it waits for the state from ${sender}, which must be running`]);
      stop();
      if (this.#stopping === null) this.#core.setMember(replica);
    };
    const stop = this.#every(this.#config.tickMs, look);
    look();
  }

  #withdraw(replica: Replica, disagreement: Disagreement): void {
    try {
      markWrongState(this.#config.data, disagreement, replica.status.membership.members);
    } catch (error) {
      this.#mustStayUp = true;
      this.#logger.error(
        { err: error },
        "could not mark the data folder, so this member stays up and serves nothing: start it with an empty folder",
      );
    }
    this.#core.refuseAll(stateDiffers());
  }

  #watchFolder(replica: Replica): void {
    this.#folder = this.#storage.presence();
    this.#lostFiles = new LostFiles(this.#storage, this.#logger, nodeClock);
    let checked = { index: -1, atMs: 0 };
    this.#core.every("check of the data folder", folderCheckMs, async () => {
      const [{ lastIndex: index }, atMs] = [replica.status, nodeClock.monotonicMs()];
      if (index === checked.index && atMs - checked.atMs < folderCheckAtRestMs) return;
      checked = { index, atMs };
      await this.#checkFolder();
    });
  }

  async #checkFolder(): Promise<void> {
    await this.#lostFiles?.check();
    if (this.#folder === null || this.#replica?.status.storageFailed !== false) return;
    const loss = await this.#folder.loss();
    if (loss !== null) this.#replica.folderLost(loss);
  }

  #scheduleBackups(replica: Replica): void {
    const { backupDir: dir, backupIntervalMs: intervalMs, backupKeep: keep } = this.#config;
    if (dir === null) return;
    const backups = new ScheduledBackups({ dir, intervalMs, keep }, replica, this.#logger, this.#metrics);
    this.#core.every("scheduled backups", backupTickMs, () => backups.tick());
    this.#backups = backups;
    const earlier = new EarlierBackups(dir, replica, this.#storage.joinedAtMs());
    this.#core.every("search for earlier backups", earlierBackupsEveryMs, () => earlier.look());
    this.#earlierBackups = earlier;
    void earlier.look();
  }

  /** Reports why this member does not serve yet: in `/readyz` and in the log. */
  #reportWaiting({ kind, why: found, serverUrl }: BootstrapState, { peerUrl, clientUrl }: Urls): void {
    const { id, join } = this.#config;
    const { kept, seed } = this.#storage;
    const unused = seed !== null && kind !== "waiting" ? `. ${seedIsUnused}` : "";
    const why = kept === null ? found + unused : `${keptInWords(kept)}; ${found}`;
    const server = serverUrl === null ? "" : ` --server ${serverUrl}`;
    const command = {
      waiting: null,
      wiped: `${rollcall} members replace ${id}${server}`,
      // With --join, this member asks for it itself.
      notMember:
        join === null || kept !== null
          ? `${rollcall} members add ${id} --peer-url ${peerUrl} --client-url ${clientUrl}${server}`
          : null,
    }[kind];
    this.#core.setWaiting([why, ...(command === null ? [] : [`to add it to the cluster: ${command}`])]);
    if (kind === "waiting") this.#logger.info({ reason: why }, "waiting for the cluster");
    else
      this.#logger.warn({ reason: why, ...(command !== null && { command }) }, "not a member of the cluster");
  }

  #fail(error: unknown): void {
    if (error instanceof StartError) return this.#end.reject(error);
    if (error instanceof StorageRefusal) return this.#end.reject(new StartError(asSentence(error.message)));
    this.#logger.error({ err: error }, "could not join the cluster");
    this.#end.reject(new StartError(cannotContinue));
  }

  async #stop(): Promise<void> {
    const replica = this.#replica;
    const startedMs = nodeClock.monotonicMs();
    this.#bootstrap?.stop();
    const backupsStopped = this.#backups?.stop();
    // Leadership first, so that no request waits for an election; then the requests, the peers, and the disk
    // last.
    this.#core.setStopping();
    if (replica !== null)
      await Promise.all([
        new Promise<void>((resolve) => replica.beginStop(resolve)),
        // Subscribers stay meanwhile: the load balancer could lead them back here.
        new Promise((resolve) => setTimeout(resolve, this.#config.shutdownDelayMs)),
      ]);
    const { shutdownMs, shutdownDelayMs } = this.#config;
    const untilMs = (share: number): number =>
      Math.max(0, startedMs + shutdownDelayMs + share * shutdownMs - nodeClock.monotonicMs());
    await this.#http.handOver(untilMs(stopShares.handOver));
    await this.#http.stop(Math.min(shutdownMs / 2, untilMs(stopShares.requests)));
    if (replica !== null) await new Promise<void>((resolve) => replica.stop(resolve));
    this.#jobs.dispose();
    await this.#network.stop();
    // A first start that is under way may still be writing.
    await this.#entering;
    await backupsStopped;
    await this.#lostFiles?.stop();
    await this.#storage.close();
    this.#logger.info({ tookMs: Math.round(nodeClock.monotonicMs() - startedMs) }, "stopped");
  }
}

async function openStorage(config: MemberConfig): Promise<OpenedStorage> {
  const { id, data, segmentBytes, members, join } = config;
  let storage: OpenedStorage;
  try {
    storage = await openMemberStorage({ dir: data, memberId: id, limits: { segmentBytesMax: segmentBytes } });
  } catch (error) {
    if (error instanceof StorageRefusal) throw new StartError(asSentence(error.message), { cause: error });
    throw folderError(data, error as NodeJS.ErrnoException) ?? error;
  }
  if (storage.identity.clusterId !== null || storage.kept !== null || members.length > 0 || join !== null)
    return storage;
  await storage.close();
  throw new StartError(
    `The data folder ${data} is new: give --members to create a cluster, or --join to be added to one.`,
  );
}

function replicaSettings(config: Config): ReplicaSettings {
  const { tickMs } = config;
  return {
    ...defaultReplicaSettings,
    raft: {
      ...defaultReplicaSettings.raft,
      tickMs,
      heartbeatTicks: Math.ceil(config.heartbeatMs / tickMs),
      electionTicks: Math.ceil(config.electionMs / tickMs),
      electionGraceMs: config.electionGraceMs,
    },
    renewalWindowMs: config.renewalWindowMs,
    flushIntervalMs: config.flushIntervalMs,
    retainEntries: config.retainEntries,
    diskStallMs: config.diskStallMs,
    diskSlowMs: config.diskSlowMs,
    diskSoftBytes: config.diskSoftBytes,
    diskReserveBytes: config.diskReserveBytes,
    pendingWritesMax: config.pendingWritesMax,
  };
}

function asSentence(text: string): string {
  const ended = text.endsWith(".") ? text : `${text}.`;
  return ended.charAt(0).toUpperCase() + ended.slice(1);
}
