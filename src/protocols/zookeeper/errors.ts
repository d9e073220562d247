/**
 * ZooKeeper's error codes:
 * https://github.com/apache/zookeeper/blob/master/zookeeper-server/src/main/java/org/apache/zookeeper/KeeperException.java
 */

import { RollcallError, type ErrorCode } from "../../base/lib/errors.ts";
import { JuteError } from "../../base/lib/jute.ts";
import { problemKinds } from "../../serving/listeners/http/problem.ts";

export const zooKeeperErrors = {
  runtimeInconsistency: -2,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidAcl: -114,
  authFailed: -115,
  noWatcher: -121,
  quotaExceeded: -125,
} as const;

export type ZooKeeperErrorName = keyof typeof zooKeeperErrors;

export class ZooKeeperError extends Error {
  override readonly name: ZooKeeperErrorName;
  readonly code: number;

  constructor(name: ZooKeeperErrorName) {
    super(name);
    this.name = name;
    this.code = zooKeeperErrors[name];
  }
}

const names: Partial<Record<ErrorCode, ZooKeeperErrorName>> = {
  unauthenticated: "noAuth",
  forbidden: "noAuth",
  invalid_argument: "badArguments",
  too_large: "badArguments",
  storage_full: "quotaExceeded",
  // The lease of the session.
  not_found: "sessionExpired",
};

/**
 * The error code for the response. Null if ZooKeeper has none: then the connection must end. The client goes to another
 * member with its session, and treats writes without a response as perhaps done.
 */
export function toZooKeeperError(thrown: unknown): ZooKeeperError | null {
  if (thrown instanceof ZooKeeperError) return thrown;
  const name = thrown instanceof RollcallError ? names[thrown.code] : undefined;
  return name === undefined ? null : new ZooKeeperError(name);
}

const httpStatuses: Partial<Record<ZooKeeperErrorName, number>> = {
  authFailed: 401,
  noAuth: 403,
  noNode: 404,
  noWatcher: 404,
  badVersion: 409,
  nodeExists: 409,
  notEmpty: 409,
  sessionExpired: 410,
  unimplemented: 501,
  quotaExceeded: 507,
};

/** The nearest HTTP status, for metrics. */
export function httpStatusOf(thrown: unknown): number {
  const known = toZooKeeperError(thrown);
  if (known !== null) return httpStatuses[known.name] ?? 400;
  if (thrown instanceof RollcallError) return problemKinds[thrown.code].status;
  return thrown instanceof JuteError ? 400 : 500;
}
