/**
 * The command versions, as one table of named rules.
 *
 * Members are upgraded one after the other and must apply every entry alike. So each new command, field, limit or
 * effect is a rule, which comes into force when all members know its version. Code for the time before a rule stays,
 * because old log entries are applied again. Ask `isInForce`, and compare no version numbers anywhere else. Outside
 * `state/`, only the rules after `sharedVersion` may be asked for.
 */

/** The newest version that this release knows. Raise it with the first new rule after a release. */
export const commandVersion = 11;

/** Every member that may run beside this release knows this version, so no new entry has a lower one. */
export const sharedVersion = 10;

/** Each rule, and the version that brought it. */
export const ruleVersions = {
  /** The command `removeService`. */
  serviceRemoval: 2,
  /** The number of empty services is bounded. */
  emptyServicesBounded: 2,
  /** Renewals carry the load of their instances. */
  loadInRenewals: 2,
  /** The record of counters names the version in force. */
  versionStored: 2,

  /** The commands `transaction`, `grantLease`, `renewLease` and `revokeLease`, and the counter of leases. */
  keys: 3,
  /** Instances have health rules. */
  healthRules: 3,

  /** Names of services and instances may have any printable characters. */
  printableNames: 4,
  /** Wider limits for instances and keys. */
  wideLimits: 4,
  /** Events are dropped by number and by size, those of instances too, and no longer after ten minutes. */
  eventsOfAnyAge: 4,
  /** A transaction may name its session. */
  transactionSessions: 4,
  /** A put that changes nothing still makes a new version of its key. */
  everyPutCounts: 4,
  /** A key ends with its lease, also when mass-expiry protection keeps the instance that it announced. */
  keysEndWithLease: 4,
  /** A Consul service keeps its checks in one list, without a separate mark for the first. */
  consulCheckList: 4,

  /** Services have traffic splits. */
  trafficSplits: 5,
  /** The state hash covers the bytes of records instead of their fields. */
  hashOfBytes: 5,
  /** A change of a service is one record for watches and history, and the counters have the number of events. */
  oneRecordPerChange: 5,

  /** The record of an instance keeps its last change, also after watches and history have dropped it. */
  lastChangeStays: 6,

  /** Instances and services have typed checks, instances may have no lease, and the command `reportChecks`. */
  typedChecks: 7,
  /** An instance that is kept as down keeps its declared status, and is kept so after mass-expiry protection too. */
  observedLapse: 7,
  /** An operator's drain is a fact of its own, which outlasts a repeated registration. */
  lastingDrains: 7,
  /** Instances inherit the status of their node. */
  nodeStatus: 7,
  /** A lease of keys remembers the name of the token that was granted it. */
  leaseOwners: 7,
  /** Transactions and revocations may name the services and the lease owners that their token covers. */
  writerLimits: 7,
  /** A configuration that is too large as JSON is stored with its content unescaped. */
  unescapedConfigurations: 7,
  /** Members report to each other how much memory they have left. */
  memoryReports: 7,
  /** Members ask each other for their clients. */
  clientReports: 7,
  /** Instances and keys name the token that stored them. */
  owners: 7,
  /** The window of events counts the memory of each tag and each pair of metadata, and not only their text. */
  labelsCountInEvents: 7,
  /** The commands on stored tokens and quotas, and the audit trail. */
  administration: 7,
  /** A state that was upgraded has a record that makes older releases stop and ask for an upgrade. */
  barrier: 7,

  /** The histories of all services share one budget, and their records lose the events that the window has dropped. */
  historyBudget: 8,
  /** One entry passes a node's status or a service's check to only so many instances, and expires only so many keys. */
  boundedEntries: 8,
  /** The window of events counts overrides and health rules of instances, and retained overrides have a size limit. */
  overridesCount: 8,
  /** Every command in the log was decoded before it was appended, so its integers are safe integers. */
  checkedCommands: 8,
  /** Members report to each other their subscriptions, and whether they use TLS between each other. */
  connectionReports: 8,
  /** The command `setAnonymous`, and a quota for requests without a token. */
  anonymousGrants: 8,
  /** Leases, settings, overrides and the gateways' own keys count for a token, and so does an unchanged registration. */
  everythingCounts: 8,
  /** Tokens have shares of the leases and of what is retained, and their own idempotency keys. */
  poolShares: 8,
  /** Grants and the limits of a writer may have exact names. */
  exactGrants: 8,
  /** A stored token has a default namespace, which outlasts a change of its grants. */
  defaultNamespaces: 8,
  /** Members report which of their clients use TLS, what they last polled, and for how long their list is complete. */
  clientSecurity: 8,
  /** The audit trail folds repeats, is bounded for each token, records more, and can be granted by itself. */
  auditByToken: 8,
  /** A stored token whose name ends in `-old` owns what it stores. */
  storedTokensApart: 8,
  /** An HTTP check has TLS settings for its redirects, and a TCP check may fail at the first refusal. */
  probeDetails: 8,
  /** A check of a node may apply to only some services. */
  checksWithReach: 8,
  /** Links store secrets, to which older members would apply other rights. */
  linkSecrets: 8,
  /** All voters confirm a failure to connect, and reports have the outcomes `refused` and `skipped`. */
  allVotersConfirm: 8,
  /** Mass-expiry protection no longer counts an instance that is back, and releases checks once few are down. */
  protectionCountsDown: 8,
  /** A registration restores the interval of a check that has failed for long. */
  registrationRestoresInterval: 8,
  /** Dead machines are reaped, and their checks and services give way to the next programs at their addresses. */
  machinesEnd: 8,
  /** The command `nodeWrites`. */
  nodeWrites: 8,
  /** Events of keys and entries of the audit trail are stored in blocks. */
  blocks: 8,
  /** As `barrier`, for the release that knows that record. */
  secondBarrier: 8,

  /** As `barrier`, for release 1.0.0. */
  thirdBarrier: 9,
  /** Members accept the temporary secrets that Nacos' login returns. */
  temporarySecrets: 9,
  /** Members report to each other whether they can serve clients, and which voters they cannot dial. */
  standingReports: 9,
  /** Members ask each other for the listeners of configurations. */
  listenerReports: 9,
  /** A sequential node gets a number above those of the nodes that were copied beside it. */
  sequencesSkip: 9,
  /** An instance stays while any of the keys that announce it is left. */
  severalKeys: 9,
  /** Holds of expiry: the commands `noteTrouble` and `changeHolds`, and a disconnect that waits for them. */
  holds: 9,
  /** A Consul service that was removed only for silence is remembered, and returns. */
  silentServicesReturn: 9,
  /** The checks of an agent's node: see `registry/agents.ts`. */
  agents: 9,
  /** The commands on logins, and the person in envelopes and in the audit trail. */
  logins: 9,

  /** As `barrier`, for release 1.1.0. */
  fourthBarrier: 10,
  /** The event of a removal, a replacement, or a new address or version has the instance as it was before. */
  previousInEvents: 10,
  /** An `expire` names what ends and what is held, trouble is noted as a span of time, and the command `releaseHeld`. */
  leaderDecides: 10,
  /** A history names the person of a login with the id, and not only by name. */
  personIdsInHistories: 10,
  /** A login may be renewable, and the command `renewLogins`. */
  renewableLogins: 10,
  /** Members report which credentials their clients use. */
  credentialReports: 10,
  /** Lists show a traffic split as scaled weights, which an older member would store if a program wrote them back. */
  splitsInWeights: 10,

  /** As `barrier`, for releases 1.2.0 to 1.4.0. */
  fifthBarrier: 11,
  /** A change of a token may name the grants that it expects to replace. */
  expectedGrants: 11,
  /** An operator's drain says when it ends, and drains and overrides pass to the next instance at the address. */
  lastingDecisions: 11,
  /** The leader of an election who is deregistered by somebody else keeps its id taken until its lease ends. */
  leadersLetGo: 11,
  /** The lock delay of a Consul key outlasts the key's deletion. */
  deletedLocks: 11,
  /** The heartbeats of agents count only for nodes that are alive. */
  heartbeatsOfLiving: 11,
  /** A line of history has the address and the version of its instance. */
  placesInHistories: 11,
  /** A deregistration may say why. */
  reasonsToLeave: 11,
  /** Deleted keys count by their number and not by their size, and may take several events. */
  largeDeletes: 11,
  /** The kept result of a quota's refusal has a code and values, and no sentence. */
  codedQuotaFailures: 11,
  /** An override may keep the fields that it does not name, and overrides and traffic splits may have a condition. */
  conditionalDecisions: 11,
} as const satisfies Record<string, number>;

export type Rule = keyof typeof ruleVersions;

/** `at`: whatever has the version in force, such as the counters of the state or a member's registry. */
export function isInForce(rule: Rule, at: { readonly commandVersion: number }): boolean {
  return at.commandVersion >= ruleVersions[rule];
}

/** The version of a new entry. A state of an earlier version takes it on before it applies the entry's commands. */
export function versionToWrite(at: { readonly commandVersion: number }): number {
  return Math.max(at.commandVersion, sharedVersion);
}

/** The last version without the rule. */
export function versionBefore(rule: Rule): number {
  return ruleVersions[rule] - 1;
}
