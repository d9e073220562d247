import { expect, test } from "vitest";
import { errorFromResponse } from "../../src/client/errors.ts";

function errorOf(status: number, problem: object) {
  return errorFromResponse({ status, headers: {}, body: JSON.stringify(problem) }, "GET /", "n1", false);
}

test("the subcode of a response counts, whatever its words are", () => {
  const error = errorOf(429, {
    code: "rate_limited",
    subcode: "too_many_wrong_tokens",
    detail: "Not again.",
  });
  expect(error).toMatchObject({
    code: "unauthenticated",
    subcode: "too_many_wrong_tokens",
    retryable: false,
  });
  expect(error.withOutcome("unknown").subcode).toBe("too_many_wrong_tokens");
});

test.each([
  [401, "This needs a token. In HTTP, send `Authorization: Bearer TOKEN`.", "token_missing"],
  [401, "This login has ended. Log in again.", "login_ended"],
  [429, "Too many wrong tokens came from 10.0.0.1.", "too_many_wrong_tokens"],
  [404, "There is no endpoint /v1/new.", "no_endpoint"],
  [401, "This cluster does not know the token.", null],
])("a member of 1.4.0 that responds with %i and %j means the subcode %s", (status, detail, subcode) => {
  expect(errorOf(status, { detail }).subcode).toBe(subcode);
});

test.for([
  [408, true],
  [400, false],
] as const)("a response with the status %i and no details is retryable: %s", ([status, retryable]) => {
  expect(errorOf(status, {})).toMatchObject({ retryable });
});
