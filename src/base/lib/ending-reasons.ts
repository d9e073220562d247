/** Why a credential of a client is about to end. */
export const endingReasons = [
  "previous_secret",
  "token_expires",
  "certificate_expires",
  "previous_ca",
] as const;
