/** A health check and its last result, as the HTTP API shows them. */
export interface CheckState {
  readonly id: string;
  readonly name?: string;
  readonly kind: string;
  readonly target?: string;
  readonly intervalMs?: number;
  readonly ttlMs?: number;
  readonly status: "passing" | "warning" | "critical";
  readonly output: string;
  /** RFC 3339. */
  readonly since: string;
  /** The member that saw the result. Absent until the first one. */
  readonly member?: string;
  /** Members whose probes get no response. */
  readonly silentFor?: readonly string[];
  /** Mass-expiry protection keeps the silent check from failing. */
  readonly held?: true;
}
