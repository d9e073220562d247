import { isInForce } from "../common/versions.ts";
import { narrowLimits } from "../legacy/registry/limits-before-4.ts";

/** All limits of the registry. They are part of the state machine: changing one raises commandVersion. */
export const registryLimits = {
  hostChars: 255,
  schemeChars: 32,
  versionChars: 128,
  zoneChars: 128,
  sessionChars: 64,
  reasonChars: 256,
  // Proxies keep whole rules in tags, and frameworks the signature of each endpoint.
  tags: 1_024,
  tagChars: 16_384,
  metadataPairs: 512,
  metadataKeyChars: 512,
  metadataValueChars: 16_384,
  /** All tags, keys and values of one instance. */
  textChars: 131_072,
  weightMax: 65_535,
  ttlMsMin: 1_000,
  ttlMsMax: 86_400_000,
  ttlMsDefault: 30_000,
  checksChars: 4096,
  checksPerInstance: 64,
  checkIdChars: 512,
  /** All texts in the checks of one instance. */
  checkTextChars: 65_536,
  /** A longer output is cut. */
  checkOutputChars: 4096,
  checkIntervalMsMin: 1_000,
  checkIntervalMsMax: 86_400_000,
  checkTimeoutMsMax: 300_000,
  checkThresholdMax: 1_000,
  /** The TTL of a check, and how long it may be critical before its instance is removed: ten years. */
  checkTimeMsMax: 315_360_000_000,
  /** After a check has got no response for this long, a new program at its address counts as another machine. */
  deadAfterMs: 60_000,
  /** A silent Consul node or service is removed after this time: Consul's `reconnect_timeout`. */
  reapedAfterMs: 259_200_000,
  /** The maintenance of a node ends when nothing has run there for this long. */
  idleMaintenanceMs: 3_600_000,
  /** How long a drain that ends with its process waits for an instance that has expired or lost its connection. */
  drainKeptMs: 600_000,
  /** Instances that one `expire` entry may remove. */
  expiriesPerEntry: 512,
  /** Instances that follow the status of their node, or the check of their service, in one entry. */
  followersPerEntry: 512,
  /** Results kept for repeated writes: whichever limit is reached first. */
  idempotencyKeys: 100_000,
  idempotencyMs: 600_000,
  /**
   * How much memory the kept results may take, estimated. The largest result is 500 times as large as a usual
   * one.
   */
  idempotencyBytes: 64 * 1024 * 1024,
  idempotencyKeyChars: 64,
  /** History entries kept for each service. */
  historyPerService: 200,
  /** The histories of all services together, as `bytesOfLine` counts them: about 45,000 lines. */
  historyBytes: 16 * 1024 * 1024,
  /** By how much one entry shortens histories that an earlier release has left larger than that. */
  historyBytesTidiedPerEntry: 512 * 1024,
  /** Empty services are kept this long, and at most this many of them. */
  emptyServiceKeptMs: 86_400_000,
  emptyServicesKept: 5_000,
  /** Overrides kept for instances that are gone. */
  overridesRetained: 10_000,
  overridesRetainedBytes: 8 * 1024 * 1024,
  /** Consul services that were removed for silence. With time, it gets likelier that another program passes their probe. */
  removedServiceKeptMs: 3_600_000,
  removedServices: 10_000,
  removedServicesBytes: 32 * 1024 * 1024,
  /** How far ahead an override may end. */
  overrideEndsInMsMax: 31_536_000_000,
  /** How long an instance may outlive its broken connection. */
  lingerMsMax: 60_000,
  protectionMinInstancesMax: 1_000_000,
  protectionWindowMsMin: 1_000,
  protectionWindowMsMax: 3_600_000,
  protectionHoldMsMin: 1_000,
  protectionHoldMsMax: 86_400_000,
  /** Versions that a traffic split may name. */
  splitVersions: 16,
  /** How many old things of each kind one entry may remove. The next entry removes the rest. */
  tidiedPerEntry: 512,
  renewalsPerRequest: 10_000,
  operationsPerBatch: 1_000,
} as const;

export type RegistryLimits = Readonly<Record<keyof typeof registryLimits, number>>;

const limitsBefore4: RegistryLimits = { ...registryLimits, ...narrowLimits };

/** The limits while this version of the commands is in force. */
export function limitsOf(commandVersion: number): RegistryLimits {
  return isInForce("wideLimits", { commandVersion }) ? registryLimits : limitsBefore4;
}
