/**
 * Parses the file of access tokens (`--auth-tokens-file`). It has digests only, so a reader of the file
 * learns no token.
 */

import {
  accessRights,
  parseGrants,
  parseSelector,
  selectorOf,
  selectorRule,
  type AccessRight,
  type AccessToken,
} from "../lib/access-token.ts";
import { parseJsonFile, type JsonFile } from "./json-file.ts";
import { ConfigError } from "./start-error.ts";

const fields = ["name", "sha256", "rights", "namespace", "servicePrefix", "grants"] as const;
type TokenFields = Partial<Record<(typeof fields)[number], unknown>>;

/**
 * Receives each likely mistake. Without a kind, a part of the file would be dropped, so the reader must refuse the file.
 * `ignored`: grants of a token that is gone, which must not delay its removal. `issuer`: it is in `issuers`, which a change
 * of the tokens keeps as it is.
 */
export type Doubt = (warning: string, kind?: "ignored" | "issuer") => void;

/**
 * `{"tokens": [{"name", "sha256", "rights"?, "namespace"?, "servicePrefix"?, "grants"?}]}`, with at least one token.
 * A token's grants may also stand in `"grants": {NAME: ...}` beside the list, as `issuers` does (`read-issuers.ts`).
 * Throws a ConfigError with all problems. No message repeats a digest.
 */
export function readTokens({
  path,
  text,
  doubt,
}: {
  readonly path: string;
  readonly text: string;
  readonly doubt?: Doubt | undefined;
}): readonly AccessToken[] {
  const problems: string[] = [];
  const { list, lineOf, doubts, ignored } = listIn(text, problems);
  for (const one of doubts) doubt?.(`${path} ${one}`);
  for (const one of ignored) doubt?.(`${path} ${one}`, "ignored");
  const tokens = list.map((given, i) =>
    token(given, `token ${i + 1} in line ${lineOf("tokens", i)}`, problems),
  );
  // Reading it as a list would widen a token that is in use.
  for (const { name, grants = [] } of tokens)
    for (const text of grants.map(selectorOf).filter(looksLikeList))
      doubt?.(
        `${path} has "${text}" as one grant of the token ${name}. If it is a list, put each item in its own quotes.`,
      );
  for (const unique of ["name", "sha256"] as const) {
    const values = list.map(({ [unique]: value }) =>
      unique === "sha256" && typeof value === "string" ? value.toLowerCase() : value,
    );
    const repeated = values.findIndex((value, i) => value !== undefined && values.indexOf(value) !== i);
    if (repeated >= 0) problems.push(`token ${repeated + 1} has the ${unique} of an earlier one`);
  }
  if (problems.length > 0)
    throw new ConfigError(problems.map((problem) => `The token file ${path}: ${problem}.`));
  return tokens;
}

/** A space alone makes no list, because the name of a service may have one. */
function looksLikeList(selector: string): boolean {
  return selector.includes(",") || selector.split(/\s+/).filter(parseSelector).length > 1;
}

function listIn(
  text: string,
  problems: string[],
): Pick<JsonFile, "lineOf" | "doubts"> & {
  readonly list: readonly TokenFields[];
  readonly ignored: readonly string[];
} {
  try {
    const { value, lineOf, doubts } = parseJsonFile(text);
    const { tokens, grants, ...others } = (value ?? {}) as {
      readonly tokens?: unknown;
      readonly grants?: object;
    };
    const grantsByName = new Map<unknown, unknown>(Object.entries(grants ?? {}));
    if (Array.isArray(tokens) && tokens.length > 0 && tokens.every(isRecord)) {
      const [mistakes, ignored] = [[...doubts], [] as string[]];
      for (const name of Object.keys(grants ?? {})) {
        const owner = tokens.find((one) => one.name === name);
        const these = `in line ${lineOf("grants", name)}: the grants of ${JSON.stringify(name)}`;
        if (owner === undefined) ignored.push(`${these} are ignored, because no token has this name`);
        else if (owner.grants !== undefined)
          mistakes.push(`${these} must be moved into that token, because it has grants of its own`);
      }
      // A text may be a comment, or the address of a schema.
      for (const [name, given] of Object.entries(others))
        if (typeof given === "object" && name !== "issuers")
          mistakes.push(
            `in line ${lineOf(name)}: ${JSON.stringify(name)} must be removed, because the file has only tokens, grants and issuers`,
          );
      const list = tokens.map((one) => ({ grants: grantsByName.get(one.name), ...one }));
      return { list, lineOf, doubts: mistakes, ignored };
    }
    problems.push('it must have the form {"tokens": [{...}, ...]}, with at least one token');
  } catch (error) {
    problems.push(`there is an error ${(error as Error).message}`);
  }
  return { list: [], lineOf: () => 0, doubts: [], ignored: [] };
}

function isRecord(value: unknown): value is TokenFields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function token(given: TokenFields, which: string, problems: string[]): AccessToken {
  const check = (isMet: boolean, rule: string): void => {
    if (!isMet) problems.push(`${which}: ${rule}`);
  };
  const { name, sha256, namespace = null, servicePrefix = null } = given;
  const rights = typeof given.rights === "string" ? given.rights.split(/[\s,]+/) : given.rights;
  const known: readonly string[] = fields;
  const unknown = Object.keys(given).filter((field) => !known.includes(field));
  check(unknown.length === 0, `${unknown.join(", ")} is not known; there are ${fields.join(", ")}`);
  check(isText(name), "name must be 1 to 128 characters");
  check(
    typeof sha256 === "string" && /^[0-9a-f]{64}$/i.test(sha256),
    "sha256 must be 64 hexadecimal digits, as `printf %s TOKEN | sha256sum` prints them",
  );
  const grants = parseGrants(given.grants ?? {});
  if (grants === null) for (const fault of grantFaults(given.grants)) check(false, fault);
  const hasOnlyGrants =
    given.grants !== undefined && (rights === undefined || (Array.isArray(rights) && rights.length === 0));
  check(
    !hasOnlyGrants || (namespace === null && servicePrefix === null),
    "namespace and servicePrefix limit only rights. Write the limits of grants in the grants",
  );
  check(
    hasOnlyGrants ? grants?.length !== 0 : areRights(rights),
    `rights must be a list with any of ${accessRights.join(", ")}`,
  );
  check(namespace === null || isText(namespace), "namespace must be 1 to 128 characters");
  check(servicePrefix === null || isText(servicePrefix), "servicePrefix must be 1 to 128 characters");
  return {
    name: String(name),
    sha256: Buffer.from(String(sha256), "hex"),
    rights: areRights(rights) ? rights : [],
    namespace: isText(namespace) ? namespace : null,
    servicePrefix: isText(servicePrefix) ? servicePrefix : null,
    ...(grants !== null && grants.length > 0 && { grants }),
  };
}

/** Names each wrong right and each wrong grant, for a value that `parseGrants` has refused. */
function grantFaults(given: unknown): readonly string[] {
  const form = 'grants must be lists by right, such as {"read": ["services"]}';
  if (!isRecord(given)) return [form];
  return Object.entries(given).flatMap(([right, list]) => {
    const name = JSON.stringify(right);
    if (parseGrants({ [right]: [] }) === null)
      return [`${name} in grants is not a right; there are ${accessRights.join(", ")}`];
    if (!Array.isArray(list)) return [`${name} is not a list, and ${form}`];
    return list
      .filter((item) => parseGrants({ [right]: [item] }) === null)
      .map((item) => `the grant ${JSON.stringify(item)} under ${name} must be ${selectorRule}`);
  });
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value.length >= 1 && value.length <= 128;
}

function areRights(value: unknown): value is AccessRight[] {
  const known: readonly unknown[] = accessRights;
  return Array.isArray(value) && value.length > 0 && value.every((right) => known.includes(right));
}
