/** Parses the list `issuers` of the token file: whose JWTs become logins, and by which rules. */

import { dirname, resolve } from "node:path";
import { exactTime, parseTime } from "../lib/in-words.ts";
import {
  comparisons,
  isSafeIssuerUrl,
  loginMsMax,
  type Condition,
  type IssuerSettings,
  type LoginRule,
  type SignInSettings,
} from "../lib/issuer.ts";
import { isName } from "../lib/names.ts";
import { parseJsonFile, type JsonFile } from "./json-file.ts";
import type { Doubt } from "./read-tokens.ts";
import { ConfigError } from "./start-error.ts";

const lifetimeDefault = "8h";

/** Every JWT of the issuer has these values, so a condition on them admits everybody. */
const claimsOfAll = ["iss", "aud"];

type Place = readonly (string | number)[];

interface Reading {
  readonly folder: string;
  readonly lineOf: JsonFile["lineOf"];
  readonly problems: string[];
  readonly doubts: string[];
}

/** For a file that `readTokens` has accepted. Throws a ConfigError with all problems. */
export function readIssuers({
  path,
  text,
  doubt,
}: {
  readonly path: string;
  readonly text: string;
  readonly doubt?: Doubt | undefined;
}): readonly IssuerSettings[] {
  const { value, lineOf } = parseJsonFile(text);
  const reading: Reading = { folder: dirname(path), lineOf, problems: [], doubts: [] };
  const file = new Fields(reading, [], value, null);
  const issuers = file.has("issuers") ? file.objects("issuers", issuerFields).map(issuerIn) : [];
  const repeated = issuers.find(({ name }, i) => issuers.findIndex((one) => one.name === name) !== i);
  if (repeated !== undefined) reading.problems.push(`two issuers have the name "${repeated.name}"`);
  if (reading.problems.length > 0)
    throw new ConfigError(reading.problems.map((problem) => `The token file ${path}: ${problem}.`));
  for (const one of reading.doubts) doubt?.(`${path} ${one}`, "issuer");
  return issuers;
}

const issuerFields = [
  "name",
  "issuer",
  "audience",
  "nameClaim",
  "keysUrl",
  "keysFile",
  "keysTokenFile",
  "caFile",
  "signIn",
  "rules",
];

function issuerIn(given: Fields): IssuerSettings {
  const settings = {
    name: given.text("name"),
    issuer: given.text("issuer"),
    audience: given.text("audience"),
    nameClaims: given.has("nameClaim") ? [given.text("nameClaim")] : ["email", "preferred_username"],
    keysUrl: given.has("keysUrl") ? given.text("keysUrl") : null,
    keysFile: given.file("keysFile"),
    keysTokenFile: given.file("keysTokenFile"),
    caFile: given.file("caFile"),
    signIn: given.has("signIn")
      ? signInIn(given.object("signIn", ["consoleUrls", "clientSecretFile", "scopes"]))
      : null,
    rules: given.objects("rules", ["when", "token", "lifetime"]).map(ruleIn),
  };
  const { name, issuer, keysUrl, keysFile, keysTokenFile, signIn, rules } = settings;
  const isDiscovered = signIn !== null || (keysUrl === null && keysFile === null);
  const urlRule = "must begin with https://. Only loopback addresses may use http://";
  given.check(
    /^[\w.-]{0,32}$/.test(name),
    "name must be at most 32 letters, digits, dots, dashes and underscores",
  );
  given.check(issuer === "" || !isDiscovered || isSafeIssuerUrl(issuer), `issuer ${urlRule}`);
  given.check(keysUrl === null || isSafeIssuerUrl(keysUrl), `keysUrl ${urlRule}`);
  given.check(keysUrl === null || keysFile === null, "give keysUrl or keysFile, not both");
  given.check(keysTokenFile === null || keysUrl !== null, "keysTokenFile needs keysUrl");
  given.check(rules.length > 0, "an issuer needs at least one rule");
  for (const field of ["issuer", "audience"] as const)
    if (/^\s|\s$/.test(settings[field]))
      given.doubt(`${field} begins or ends with a space, so it will not match a JWT`, field);
  if (/\/\.well-known\/(openid-configuration|jwks\.json)\/?$/.test(issuer))
    given.doubt("issuer will not match a JWT. Remove /.well-known/ and what follows it", "issuer");
  return settings;
}

function signInIn(given: Fields): SignInSettings {
  const urls = given.has("consoleUrls") ? given.texts("consoleUrls") : [];
  const isPlain = (url: string): boolean => /^https?:\/\/[^?#@]+$/.test(url) && URL.canParse(url);
  given.check(
    urls.every(isPlain),
    "each of consoleUrls must be an address such as https://registry.example.com/",
  );
  return {
    consoleUrls: urls.filter(isPlain).map((url) => new URL(url).href.replace(/\/?$/, "/")),
    clientSecretFile: given.file("clientSecretFile"),
    scopes: [...new Set(["openid", ...(given.has("scopes") ? given.texts("scopes") : ["email", "profile"])])],
  };
}

function ruleIn(given: Fields): LoginRule {
  const when = given.has("when") ? given.objects("when", ["claim", ...comparisons]).map(conditionIn) : [];
  const token = given.text("token");
  const lifetimeMs = parseTime(given.has("lifetime") ? given.text("lifetime") : lifetimeDefault) ?? 0;
  given.check(
    when.some(({ claim }) => !claimsOfAll.includes(claim[0] ?? "")),
    "a rule needs a condition in when, on a claim other than iss and aud. Otherwise it would admit everybody who can get a JWT from this issuer",
  );
  given.check(token === "" || isName(token), "token must be the name of a stored token");
  given.check(
    lifetimeMs >= 1_000 && lifetimeMs <= loginMsMax,
    `lifetime must be a time from 1s to ${exactTime(loginMsMax)}, such as "${lifetimeDefault}"`,
  );
  return { when, token, lifetimeMs };
}

function conditionIn(given: Fields): Condition {
  const [comparison = "equals", ...others] = comparisons.filter((one) => given.has(one));
  const claim = given.texts("claim");
  const isClear = given.has(comparison) && others.length === 0;
  given.check(isClear, `a condition needs exactly one of ${comparisons.join(", ")}`);
  return { claim, comparison, value: isClear ? given.text(comparison) : "" };
}

/** One object of the file. A wrong field adds a problem, and reads as empty. */
class Fields {
  readonly #reading: Reading;
  readonly #place: Place;
  readonly #values: ReadonlyMap<string, unknown>;

  /** `known`: the names that it may have; null for any. */
  constructor(reading: Reading, place: Place, given: unknown, known: readonly string[] | null) {
    const isObject = typeof given === "object" && given !== null && !Array.isArray(given);
    this.#reading = reading;
    this.#place = place;
    this.#values = new Map(isObject ? Object.entries(given) : []);
    this.check(isObject, `an object is needed here, with ${known?.join(", ")}`);
    for (const name of this.#values.keys())
      this.check(
        known?.includes(name) ?? true,
        `${JSON.stringify(name)} is not known; there are ${known?.join(", ")}`,
        name,
      );
  }

  check(isMet: boolean, rule: string, field?: string): void {
    if (isMet) return;
    const place = field !== undefined && this.has(field) ? [...this.#place, field] : this.#place;
    this.#reading.problems.push(`in line ${this.#reading.lineOf(...place)}: ${rule}`);
  }

  /** For a likely mistake that does not stop a member. */
  doubt(warning: string, field: string): void {
    this.#reading.doubts.push(`in line ${this.#reading.lineOf(...this.#place, field)}: ${warning}`);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  text(name: string): string {
    const value = this.#values.get(name);
    this.check(isText(value), `${name} must be a text in double quotes, and not empty`, name);
    return isText(value) ? value : "";
  }

  /** A single text counts as a list of one. */
  texts(name: string): readonly string[] {
    const values = [this.#values.get(name)].flat();
    this.check(values.length > 0 && values.every(isText), `${name} must be a text, or a list of texts`, name);
    return values.filter(isText);
  }

  /** An optional path, relative to the token file. */
  file(name: string): string | null {
    return this.has(name) ? resolve(this.#reading.folder, this.text(name)) : null;
  }

  object(name: string, known: readonly string[]): Fields {
    return new Fields(this.#reading, [...this.#place, name], this.#values.get(name), known);
  }

  objects(name: string, known: readonly string[]): readonly Fields[] {
    const values = this.#values.get(name);
    this.check(Array.isArray(values), `${name} must be a list`, name);
    if (!Array.isArray(values)) return [];
    return values.map((value, i) => new Fields(this.#reading, [...this.#place, name, i], value, known));
  }
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}
