/** What `rollcall tokens` does without a file: it manages the tokens that the cluster stores. */

import type { Json, TokenJson } from "../../api/types.ts";
import { grantsJson, grantsOf, type AccessToken, type GrantsJson } from "../../base/lib/access-token.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Api } from "../requests/api.ts";
import type { Context } from "../context.ts";
import { note } from "../output/output.ts";
import { allPages } from "../requests/registry.ts";
import { mustKeepNamespace } from "./grant-options.ts";
import { newToken } from "./token-file.ts";

export type Allowed = Omit<AccessToken, "name" | "sha256">;

const pathOf = (name: string): string => `/v1/tokens/${encodeURIComponent(name)}`;

/** The secret is made here, so that it never travels, and a repeated request is the same request. */
function newSecret(): { readonly token: string; readonly sha256: string } {
  const { token, sha256 } = newToken();
  return { token, sha256: Buffer.from(sha256).toString("hex") };
}

export async function allTokens(api: Api): Promise<readonly TokenJson[]> {
  return (await allPages<Json<"tokens">>(api, "/v1/tokens")).flatMap(({ tokens }) => tokens);
}

export async function addStored(
  context: Context,
  name: string,
  allowed: Allowed,
  lifetimeMs?: number,
): Promise<void> {
  const { token, sha256 } = newSecret();
  const body = { name, grants: grantsJson(grantsOf(allowed)), lifetimeMs, sha256 };
  const added = await context.api.write<TokenJson>("POST", "/v1/tokens", body);
  context.printDone(token, { name, token });
  note(`This is the token of ${name}. It is shown only now, and works at every member. ${inWords(added)}`);
}

export async function rotateStored(context: Context, name: string, overlapMs?: number): Promise<void> {
  const { token, sha256 } = newSecret();
  const rotated = await context.api.write<TokenJson>("POST", `${pathOf(name)}/rotate`, {
    overlapMs,
    sha256,
  });
  context.printDone(token, { name, token });
  const previous =
    rotated.previousExpiresAt === null
      ? "The old one no longer works."
      : `The old one works until ${rotated.previousExpiresAt}. To end it sooner: ${rollcall} tokens change ${name} --end-previous`;
  note(`This is the new token of ${name}. It is shown only now. ${previous}`);
}

export async function changeStored(
  context: Context,
  name: string,
  {
    allowed,
    ...others
  }: {
    readonly allowed?: Allowed | undefined;
    readonly lifetimeMs?: number | null | undefined;
    readonly endPrevious?: true | undefined;
  },
): Promise<void> {
  if (allowed !== undefined) {
    const present = (await allTokens(context.api)).find(
      (one) => one.name === name && one.source === "cluster",
    );
    mustKeepNamespace(present?.grants ?? {}, allowed);
  }
  const body = { grants: allowed && grantsJson(grantsOf(allowed)), ...others };
  const changed = await context.api.write<TokenJson>("PATCH", pathOf(name), body);
  context.printDone(`The token ${name} was changed. ${inWords(changed)}`, changed, [name]);
}

export async function removeStored({ api, printDone }: Context, name: string): Promise<void> {
  await api.write("DELETE", pathOf(name));
  printDone(`The token ${name} was removed.`, { name }, [name]);
}

export async function listStored({ api, printTable }: Context): Promise<void> {
  const rows = await allTokens(api);
  printTable({
    rows,
    columns: [
      { title: "TOKEN", of: ({ name }) => name },
      { title: "SOURCE", of: ({ source }) => source },
      { title: "EXPIRES", of: ({ expired, expiresAt }) => (expired ? "expired" : expiresAt) },
      { title: "GRANTS", of: ({ grants }) => grantsText(grants) },
      { title: "PREVIOUS UNTIL", of: ({ previousExpiresAt }) => previousExpiresAt, isWide: true },
    ],
    json: rows,
  });
}

function inWords({ grants, expiresAt }: TokenJson): string {
  return `It may ${grantsText(grants)}.${expiresAt === null ? "" : ` It expires at ${expiresAt}.`}`;
}

function grantsText(grants: GrantsJson): string {
  return Object.entries(grants)
    .map(([right, selectors]) => `${right} ${selectors.join(", ")}`)
    .join("; ");
}
