/** Why a dialog's request has failed, or was not sent. */

import { ApiError } from "../api.ts";

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof ApiError && error.code === code;
}

/** For input that the dialog refuses itself. It shows the sentence as it would show the member's. */
export function refusal(sentence: string): ApiError {
  return new ApiError(0, { code: "invalid_argument", detail: sentence, outcome: "not_applied" });
}

/** Resolves with null for what does not exist. */
export function orNull<Found>(reading: Promise<Found>): Promise<Found | null> {
  return reading.catch((error: unknown) => (hasCode(error, "not_found") ? null : Promise.reject(error)));
}
