/** The body of every response. `code`: 0, or the negative HTTP status of a failure. */
export interface Reply {
  readonly code: number;
  readonly data?: object;
}
