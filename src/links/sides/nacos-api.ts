/** What Nacos' naming and configuration have in common: the login, and lists that come in pages. */

import { z } from "zod";
import { clock } from "../../client/clock.ts";
import type { MemberResponse } from "../../client/transport.ts";
import { RemoteHttp, type Remote, type Request } from "../remote.ts";

const login = z.object({ accessToken: z.string(), tokenTtl: z.number() });

export class NacosApi {
  /** Empty for `public`. */
  readonly namespace: string;
  readonly #remote: Remote;
  readonly #http: RemoteHttp;
  #session: { readonly token: string; readonly renewAt: number } | null = null;

  constructor(remote: Remote) {
    this.namespace = ["public", "default"].includes(remote.address.path) ? "" : remote.address.path;
    this.#remote = remote;
    this.#http = new RemoteHttp(remote);
  }

  /** `below`: the path below `/nacos/v1`, or a whole path. Parameters go into a form for POST, and into the query otherwise. */
  async ask(
    method: NonNullable<Request["method"]>,
    below: string,
    parameters: Readonly<Record<string, string>>,
    { signal, headers, waitMs = 0 }: Pick<Request, "signal" | "headers" | "waitMs">,
  ): Promise<[Request, MemberResponse]> {
    const form = new URLSearchParams(parameters);
    const path = below.startsWith("/") ? below : `/nacos/v1/${below}`;
    const request = {
      method,
      ...(method === "POST" ? { path, body: form } : { path: `${path}?${form.toString()}` }),
      headers: { ...headers, ...(await this.#authorization(signal)) },
      waitMs,
      signal,
    };
    const response = await this.#http.ask(request);
    if (response.status === 403) this.#session = null;
    return [request, response];
  }

  close(): void {
    this.#http.close();
  }

  async #authorization(signal: AbortSignal): Promise<Record<string, string>> {
    const password = await this.#remote.secret();
    if (password === null) return {};
    if (this.#session === null || clock.now() > this.#session.renewAt) {
      const body = new URLSearchParams({ username: this.#remote.user, password });
      const given = await this.#http.read(
        { method: "POST", path: "/nacos/v1/auth/login", body, signal },
        login,
      );
      this.#session = { token: given.body.accessToken, renewAt: clock.now() + given.body.tokenTtl * 500 };
    }
    return { authorization: `Bearer ${this.#session.token}` };
  }
}
