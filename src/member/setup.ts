/** What a member tells of its own options and token file, so that `doctor` can compare it with the other members. */

import { hash } from "node:crypto";
import type { MemberSetup } from "../api/types.ts";
import { gateways } from "../base/config/gateways.ts";
import type { Config } from "../base/config/options.ts";
import { grantsOf, selectorOf, type AccessToken } from "../base/lib/access-token.ts";
import type { IssuerSettings } from "../base/lib/issuer.ts";
import type { Credentials } from "./credentials.ts";

export function setupOf(
  config: Config,
  { tokens, issuers }: Pick<Credentials, "tokens" | "issuers">,
): MemberSetup {
  return {
    tokens: tokens !== null,
    tokenFile:
      tokens === null
        ? undefined
        : { tokens: tokens.length, hash: hashOf(tokens, issuers), secretsHash: secretsHashOf(tokens) },
    gateways: gateways
      .filter((entry) => "switchedBy" in entry && config[entry.switchedBy] !== null)
      .map(({ name }) => name),
  };
}

/**
 * Nothing that derives from a secret may go in. A token can be a weak password, and a reader of the API could test
 * guesses against the hash. Paths and URLs of keys are left out too, because they may differ between machines.
 */
function hashOf(tokens: readonly AccessToken[], issuers: readonly IssuerSettings[]): string {
  const ofTokens = tokens.map((token) => {
    const grants = grantsOf(token).map((grant) => `${grant.right} ${selectorOf(grant)}`);
    return JSON.stringify([token.name, grants.toSorted()]);
  });
  const ofIssuers = issuers.map(({ name, issuer, audience, rules }) =>
    JSON.stringify([name, issuer, audience, rules]),
  );
  return hash("sha256", JSON.stringify([ofTokens.toSorted(), ofIssuers.toSorted()]));
}

/** For operators only. Their backups already have the digests of the stored tokens, one by one. */
function secretsHashOf(tokens: readonly AccessToken[]): string {
  const secrets = tokens.map(({ name, sha256 }) => `${name} ${sha256.toHex()}`);
  return hash("sha256", JSON.stringify(secrets.toSorted()));
}
