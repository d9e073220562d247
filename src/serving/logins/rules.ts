/** Reads the claims of a verified JWT: who the person is, and which rules match. */

import { shorten } from "../../base/lib/characters.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { Condition, IssuerSettings, LoginRule } from "../../base/lib/issuer.ts";
import { personInWords, type Person } from "../../base/lib/person.ts";
import { printableLine } from "../../base/lib/printable.ts";
import { administrationLimits } from "../../state/administration/commands.ts";

export type Claims = Readonly<Record<string, unknown>>;

/** Throws `unauthenticated` if the claim `sub` cannot identify a person. */
export function personIn(claims: Claims, issuer: IssuerSettings): Person {
  const { personIdChars, personNameChars } = administrationLimits;
  const { sub } = claims;
  const id = typeof sub === "string" && sub !== "" ? `${issuer.name}:${sub}` : null;
  if (id === null || id.length > personIdChars || !id.isWellFormed() || printableLine(id) !== id)
    throw new RollcallError(
      "unauthenticated",
      `The claim "sub" of the JWT must be printable text of at most ${personIdChars - issuer.name.length - 1} characters.`,
    );
  const name = nameIn(claims, issuer) ?? id;
  return { id, name: shorten(personNameChars - 1, printableLine(name).toWellFormed()) };
}

function nameIn(claims: Claims, { nameClaims }: IssuerSettings): string | undefined {
  // A name gives no access, so an address counts unless the issuer doubts it.
  const isDoubted = asText(claims["email_verified"]) === "false";
  const names = nameClaims.map((claim) => (claim === "email" && isDoubted ? undefined : claims[claim]));
  return names.find((one): one is string => typeof one === "string" && one !== "");
}

/** Whether the person's name is missing, or a claim that a rule reads. */
export function lacksClaims(claims: Claims, issuer: IssuerSettings): boolean {
  const conditions = issuer.rules.flatMap(({ when }) => when);
  return (
    nameIn(claims, issuer) === undefined ||
    conditions.some(({ claim }) => valueAt(claims, claim) === undefined)
  );
}

/** The first matching rule for each token, in the order of the file. */
export function matchingRules(claims: Claims, { rules }: IssuerSettings): readonly LoginRule[] {
  const matching = rules.filter(({ when }) => when.every((condition) => isMet(claims, condition)));
  return matching.filter(({ token }, i) => matching.findIndex((rule) => rule.token === token) === i);
}

/** For claims that no rule matches. */
export function notAdmitted(claims: Claims, issuer: IssuerSettings, person: Person): RollcallError {
  const failed = issuer.rules.map(({ when }) => when.find((condition) => !isMet(claims, condition)));
  // Without the values of the rules, which are nobody's business who has no access.
  const reasons = new Set(failed.map((condition) => failureInWords(claims, condition!)));
  return new RollcallError(
    "forbidden",
    `No rule of the issuer "${issuer.name}" admits ${personInWords(person)}: ${[...reasons].join("; ")}. Ask an administrator for access.`,
  );
}

function isMet(claims: Claims, { claim, comparison, value }: Condition): boolean {
  const found = valueAt(claims, claim);
  // Some issuers send a list of one as a plain text. A part of a text never counts: `admins` is not in `not-admins`.
  if (comparison === "contains") return [found].flat().some((item) => asText(item) === value);
  return comparison === "equals" ? asText(found) === value : asText(found)?.startsWith(value) === true;
}

function asText(value: unknown): string | null {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean"
    ? String(value)
    : null;
}

function valueAt(claims: Claims, path: readonly string[]): unknown {
  if (isUnverified(claims, path)) return undefined;
  let value: unknown = claims;
  for (const name of path)
    value =
      typeof value === "object" && value !== null && Object.hasOwn(value, name)
        ? (value as Claims)[name]
        : undefined;
  return value;
}

/** At many issuers, people can enter any address for themselves. */
function isUnverified(claims: Claims, [claim]: readonly string[]): boolean {
  return claim === "email" && claims["email"] !== undefined && asText(claims["email_verified"]) !== "true";
}

function failureInWords(claims: Claims, { claim, comparison }: Condition): string {
  const named = `the claim ${JSON.stringify(claim.length === 1 ? claim[0] : claim)}`;
  const found = valueAt(claims, claim);
  if (isUnverified(claims, claim))
    return `${named} is not verified, because "email_verified" is not true (if the issuer never sends it, the rule must use another claim, such as "sub")`;
  if (Array.isArray(found) && comparison !== "contains")
    return `${named} is a list, so the rule must use contains`;
  if (found !== undefined) return `${named} does not match`;
  // Entra ID does this beyond 200 groups (OpenID Connect Core, 5.6.2).
  const isElsewhere = valueAt(claims, ["_claim_names", ...claim]) !== undefined;
  return isElsewhere ? `the issuer left out ${named}, because it has too many values` : `${named} is missing`;
}
