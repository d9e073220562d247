/** A served member with the issuer `corp`, the stored token `shop`, and the administrator `admin`. */

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { readIssuers } from "../../../src/base/config/read-issuers.ts";
import { accessRights } from "../../../src/base/lib/access-token.ts";
import { silentLogger, type LogFields } from "../../../src/base/observability/logger.ts";
import { LoginExchange } from "../../../src/serving/logins/exchange.ts";
import { serve, type Reply, type Served, type ServeOptions } from "../../protocols/native/harness.ts";
import { TestIssuer } from "../../support/targets/issuer.ts";

export interface WithIssuer extends Served {
  readonly issuer: TestIssuer;
  readonly logged: readonly LogFields[];
  /** As if the token file had been changed. */
  readonly configure: (...issuers: readonly object[]) => void;
  readonly as: (secret: string, method: string, path: string, body?: unknown) => Promise<Reply>;
  readonly works: (secret: string) => Promise<boolean>;
  readonly exchange: (jwt: string, token?: string) => Promise<Reply>;
  /** Resolves with the secret. */
  readonly logIn: (claims?: Record<string, unknown>) => Promise<string>;
}

/** With these, only 64 logins may wait for an issuer. */
export const fewSlots = { admissionLimits: { requestsMax: 1_000, reserved: 200, servedAnyway: 1_000 } };

export async function withIssuer(given?: TestIssuer, options: ServeOptions = {}): Promise<WithIssuer> {
  const issuer = given ?? (await TestIssuer.start());
  const logged: LogFields[] = [];
  const log = (fields: LogFields, line: string): void => void logged.push({ line, ...fields });
  const logger = { ...silentLogger, debug: log, info: log, warn: log, error: log };
  const admin = { name: "admin", sha256: hash("sha256", "admin", "buffer"), rights: accessRights };
  const served = await serve({
    tokens: [{ ...admin, namespace: null, servicePrefix: null }],
    logger,
    ...options,
  });
  served.member.wallClock = () => Date.now();
  const configure: WithIssuer["configure"] = (...issuers) =>
    served.core
      .shared(LoginExchange)
      .setIssuers(readIssuers({ path: "tokens.json", text: JSON.stringify({ issuers }) }));
  const as: WithIssuer["as"] = (secret, method, path, body) =>
    served.ask(method, path, { body, headers: { authorization: `Bearer ${secret}` } });
  const exchange: WithIssuer["exchange"] = (jwt, token) =>
    served.ask("POST", "/v1/login", { body: { jwt, token } });
  configure(issuer.entry());
  const grants = { read: ["services", "keys"], write: ["services:shop-", "keys:shop/"] };
  await as("admin", "POST", "/v1/tokens", { name: "shop", grants });
  return {
    ...served,
    issuer,
    logged,
    configure,
    as,
    exchange,
    works: async (secret) => (await as(secret, "GET", "/v1/services")).status === 200,
    logIn: async (claims) => (await exchange(await issuer.jwt(claims))).json.secret as string,
  };
}

/** Returns its path. It is removed with the test. */
export function fileWith(content: string): string {
  const folder = mkdtempSync(join(tmpdir(), "rollcall-issuer-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "file"), content);
  return join(folder, "file");
}
