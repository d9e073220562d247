/** Exchanges a JWT of a configured issuer, or the code of a sign-in, for a login. */

import { hash, randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Json } from "../../api/types.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import type { IssuerSettings } from "../../base/lib/issuer.ts";
import { loginPrefix } from "../../base/lib/person.ts";
import type { Login } from "../../state/administration/view.ts";
import type { Caller, Core, WriteLimits } from "../contract.ts";
import { preview } from "../input/invalid.ts";
import { RefusalLog } from "../access/refusals.ts";
import type { Issuer } from "./issuer.ts";
import type { Libraries } from "./libraries.ts";
import { matchingRules, notAdmitted, personIn } from "./rules.ts";
import type { SignInResult, Verified } from "./sign-in.ts";

/** For each issuer. Each sign-in may open a connection to it, while all JWTs wait for one load of its keys. */
const signInsMax = 64;

/** A waiting JWT holds a slot and its body, and a slow issuer must leave enough of both for other requests. */
const shareOfSlots = 1 / 20;

type Waiting = Record<"logins" | "sign-ins", number>;

interface OfJob {
  readonly jwt: string;
  /** Only for Consul's login: the name of the issuer. */
  readonly authMethod?: string;
}

export type LoginRequest = (OfJob | { readonly signIn: SignInResult }) & {
  /** For a person whom several rules admit. Default: the token of the first. */
  readonly token?: string | undefined;
};

interface Loaded {
  readonly libraries: Libraries;
  readonly issuers: readonly Issuer[];
}

export class LoginExchange {
  readonly #core: Core;
  readonly #refusals: RefusalLog;
  /** How many requests wait for each issuer. */
  readonly #waiting = new WeakMap<Issuer, Waiting>();
  readonly #waitingMax: Readonly<Waiting>;
  #settings: readonly IssuerSettings[] = [];
  /** Null without issuers, or if the libraries cannot be loaded. */
  #loaded: Promise<Loaded | null> = Promise.resolve(null);

  constructor(core: Core) {
    this.#core = core;
    const logins = Math.max(signInsMax, Math.floor(core.limits.requestsMax * shareOfSlots));
    this.#waitingMax = { logins, "sign-ins": signInsMax };
    this.#refusals = new RefusalLog(core.logger);
  }

  /** They count from the next login on. Each new one is tried at once, so that the log shows a mistake. */
  setIssuers(settings: readonly IssuerSettings[]): void {
    this.#settings = settings;
    this.#loaded = this.#loaded
      .then((before) => (settings.length === 0 ? null : this.#load(settings, before?.issuers ?? [])))
      .catch((error: unknown) => {
        this.#core.logger.error({ err: error }, "logins do not work: restart this member");
        return null;
      });
  }

  /** The issuers at which people can sign in with a browser. */
  get signInNames(): readonly string[] {
    return this.#settings.flatMap(({ name, signIn }) => (signIn === null ? [] : name));
  }

  beginSignIn(caller: Caller, name: string, redirectUrl: string): Promise<Json<"signIn">> {
    return this.#logged(caller, ({ libraries, issuers }) => {
      const issuer = signInIssuer(issuers, name);
      return this.#waitFor(issuer, "sign-ins", () => libraries.beginSignIn(issuer, redirectUrl));
    });
  }

  logIn(caller: Caller, request: LoginRequest, limits?: WriteLimits): Promise<Json<"newLogin">> {
    return this.#logged(caller, async (loaded) => {
      const [issuer, { claims, userInfoFailure }] = await this.#verify(loaded, request);
      const person = personIn(claims, issuer);
      const rules = matchingRules(claims, issuer);
      if (rules.length === 0) throw userInfoFailure ?? notAdmitted(claims, issuer, person);
      // UserInfo may be on another host, which a firewall hides. The ID token alone has admitted this person.
      if (userInfoFailure !== undefined)
        this.#core.logger.warn(
          { issuer: issuer.name, reason: userInfoFailure.message },
          "issuer's UserInfo failed",
        );
      const tokens = rules.map(({ token }) => token);
      const rule = rules.find(({ token }) => token === (request.token ?? token));
      if (rule === undefined)
        throw new RollcallError(
          "forbidden",
          `${person.id} may not log in as "${request.token}", only as ${tokens.join(", ")}.`,
        );
      const { token, lifetimeMs } = rule;
      const secret = loginPrefix + randomBytes(24).toString("base64url");
      const digest = hash("sha256", secret);
      // Nomad logs in once for the life of an allocation. Any other JWT must not buy a login without an end.
      const renewal = "authMethod" in request &&
        "nomad_namespace" in claims && { isRenewable: true as const };
      await caller.addLogin({ kind: "addLogin", digest, token, person, lifetimeMs, ...renewal }, limits);
      const login = this.withDigest(digest);
      if (login === null) throw new RollcallError("conflict", "The login has been ended meanwhile.");
      return { secret, token, tokens, person, expiresAt: new Date(login.expiresAt).toISOString() };
    });
  }

  /** For the holder of the secret, who needs no right to read its own login. */
  withDigest(digest: string): Login | null {
    return this.#core.own.view.administration.logins.withDigest(digest);
  }

  async #verify(
    { libraries, issuers }: Loaded,
    request: LoginRequest,
  ): Promise<readonly [IssuerSettings, Verified]> {
    const issuer =
      "jwt" in request
        ? (authMethodIn(issuers, request) ?? libraries.issuerOf(request.jwt, issuers))
        : signInIssuer(issuers, request.signIn.issuer);
    const verified =
      "jwt" in request
        ? { claims: await this.#waitFor(issuer, "logins", () => issuer.verify(request.jwt)) }
        : await this.#waitFor(issuer, "sign-ins", () => libraries.finishSignIn(issuer, request.signIn));
    return [issuer.settings, verified];
  }

  async #waitFor<Result>(issuer: Issuer, kind: keyof Waiting, ask: () => Promise<Result>): Promise<Result> {
    const waiting = this.#waiting.getOrInsertComputed(issuer, () => ({ logins: 0, "sign-ins": 0 }));
    if (waiting[kind] >= this.#waitingMax[kind])
      throw new RollcallError(
        "overloaded",
        `${waiting[kind]} ${kind} wait for the issuer "${issuer.settings.name}" already. Try again later.`,
      );
    waiting[kind] += 1;
    try {
      return await ask();
    } finally {
      waiting[kind] -= 1;
    }
  }

  /** Logs a refusal. No message holds a JWT, a code or a secret. */
  async #logged<Result>(caller: Caller, work: (loaded: Loaded) => Promise<Result>): Promise<Result> {
    try {
      const loaded = await this.#loaded;
      if (loaded !== null) return await work(loaded);
      throw this.#settings.length === 0
        ? new RollcallError(
            "not_found",
            "This member knows no issuer. Add one to `issuers` in its token file.",
          )
        : new RollcallError(
            "unavailable",
            "This member could not load its code for logins. Ask another member.",
          );
    } catch (error) {
      if (error instanceof RollcallError) this.#refusals.add(caller.request, null, error.code, error.message);
      throw error;
    }
  }

  /** An unchanged issuer keeps the keys that it has fetched. */
  async #load(all: readonly IssuerSettings[], before: readonly Issuer[]): Promise<Loaded> {
    const { libraries } = await import("./libraries.ts");
    const issuers = all.map(
      (settings) =>
        before.find((known) => isDeepStrictEqual(known.settings, settings)) ??
        new libraries.Issuer(settings, this.#waitingMax.logins),
    );
    const { logger } = this.#core;
    for (const issuer of issuers.filter((one) => !before.includes(one))) {
      const { name } = issuer.settings;
      issuer.check().then(
        () => logger.info({ issuer: name }, "issuer's keys loaded"),
        (error: Error) => logger.warn({ issuer: name, reason: error.message }, "issuer cannot be used"),
      );
    }
    return { libraries, issuers };
  }
}

function authMethodIn(issuers: readonly Issuer[], { authMethod }: OfJob): Issuer | null {
  if (authMethod === undefined) return null;
  const found = issuers.find(({ settings }) => settings.name === authMethod);
  if (found !== undefined) return found;
  throw new RollcallError(
    "not_found",
    `No issuer in this member's token file has the name of the auth method, ${preview(authMethod)}.`,
  );
}

function signInIssuer(issuers: readonly Issuer[], name: string): Issuer {
  const found = issuers.find(({ settings }) => settings.name === name && settings.signIn !== null);
  if (found === undefined)
    throw new RollcallError("not_found", `No issuer "${name}" has \`signIn\` in this member's token file.`);
  return found;
}
