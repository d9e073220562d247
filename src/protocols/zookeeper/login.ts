/** What a client has shown of itself: its address, its token or certificate, and further passwords. */

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { anonymousName } from "../../base/lib/anonymous.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { clientAddress } from "../../base/net/client-address.ts";
import { credentialsOf } from "../../serving/listeners/http/credentials.ts";
import type { SharedServer } from "../../serving/listeners/http/http-server.ts";
import type { IncomingRequest } from "../../serving/request.ts";
import type { Caller, Core } from "../../serving/contract.ts";
import { isKeysOperator } from "../../serving/access/lease-owners.ts";
import { policies as shared, type Policy } from "../../serving/policy.ts";
import { anyone, digestIdentity, tokenIdentities, type Identities } from "./access-lists.ts";
import { ZooKeeperError } from "./errors.ts";

export const policies = {
  connect: shared.probe,
  session: shared.inspectMember,
  /** A consumer needs no grant on keys: it sees the nodes that announce the services that it may read. */
  read: { right: "read", scope: "nothing", priority: "read", shows: "data" },
  write: shared.writeKeys,
} as const satisfies Record<string, Policy>;

/** Each request looks through them. */
const identitiesMax = 100;

export class Login {
  identities: Identities;
  /** What all requests of the connection have in common. */
  readonly request: IncomingRequest;
  /** The caller of the connection before any login. It has no rights. */
  readonly newcomer: Caller;
  readonly #core: Core;
  #token: string | null = null;

  /** Throws a RollcallError. */
  constructor({ core, protocol }: SharedServer, socket: Socket) {
    const address = clientAddress(socket);
    this.#core = core;
    this.request = {
      protocol,
      address,
      isEncrypted: socket instanceof TLSSocket,
      output: socket,
      socket,
      credentials: () => credentialsOf(socket, undefined, this.#token),
    };
    this.identities = { all: [{ scheme: "ip", id: address }], creator: [], isSuper: false };
    this.newcomer = core.identify(this.request, policies.connect);
  }

  /** The client, if it needs no `addAuth`: the cluster has no tokens, or a certificate stands for one. */
  async withoutPassword(): Promise<Caller | null> {
    return this.#core.withoutSecret(this.request).token?.name === anonymousName ? null : this.#logIn(null);
  }

  /** The client, if anonymous grants apply to it. A token can only be ruled out by a request that comes without one. */
  async withoutToken(): Promise<Caller | null> {
    const mayLogIn = this.#token === null && !this.#core.withoutSecret(this.request).rights.isEmpty;
    return mayLogIn ? this.#logIn(null) : null;
  }

  /**
   * `addAuth`. The first token counts, with any scheme: it is the whole text, or the password in `USER:PASSWORD`. Later
   * passwords are only identities for ACLs. Returns the client if this was its token. Throws `authFailed`.
   */
  async add(scheme: string, credentials: string): Promise<Caller | null> {
    const isToken = this.#core.hasTokens && this.#token === null;
    const hadCertificate = this.identities.all.some((identity) => identity.scheme === "token");
    const colon = credentials.indexOf(":");
    const caller = isToken
      ? await this.#logIn(credentials.slice(colon + 1), credentials.slice(0, colon + 1))
      : null;
    const isPassword = (scheme === "digest" || scheme === "ip") && (!isToken || hadCertificate);
    if (caller === null && !isPassword) throw new ZooKeeperError("authFailed");
    if (scheme !== "digest") return caller;
    const { all, creator, isSuper } = this.identities;
    const digest = digestIdentity(credentials);
    if (all.some(({ id }) => id === digest.id)) return caller;
    if (all.length >= identitiesMax) throw new ZooKeeperError("authFailed");
    this.identities = {
      all: [...all, digest],
      creator: caller === null ? [...creator, digest] : creator,
      isSuper,
    };
    return caller;
  }

  /** Null for a wrong token. Rejects if this member cannot tell, so that the client tries another one. */
  async #logIn(token: string | null, user = ""): Promise<Caller | null> {
    this.#token = token;
    try {
      const caller = await this.newcomer.admit(policies.session);
      if (caller.name === null || caller.name === anonymousName) return caller;
      const ofToken = tokenIdentities(caller);
      const all = [...this.identities.all.filter(({ scheme }) => scheme !== "token"), ...ofToken];
      // This user name opts out of `auth`, for a library that cannot be configured to create open nodes.
      const creator = user === `${anyone.id}:` ? anyone : ofToken[0]!;
      this.identities = { all, creator: [creator], isSuper: isKeysOperator(caller) };
      return caller;
    } catch (error) {
      this.#token = null;
      if (error instanceof RollcallError && error.code !== "unavailable") return null;
      throw error;
    }
  }
}
