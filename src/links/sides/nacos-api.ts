/**
 * Requests to Nacos, in whichever version of its HTTP API it serves. Nacos 2 has version 1, Nacos 3.0 switches a part of
 * that off, and Nacos 3.2 has only version 3. Each request falls back on the other version, because the servers may be
 * upgraded one by one while a link runs.
 */

import { z } from "zod";
import { clock } from "../../client/lib/clock.ts";
import type { MemberResponse } from "../../client/cluster/transport.ts";
import { readService } from "../../protocols/nacos/names.ts";
import { LinkError } from "../link-error.ts";
import { bodyOf, isSuccess, RemoteHttp, TooLarge, unexpected, type Remote, type Request } from "../remote.ts";

/** Each in version 1 and in version 3, below `/nacos/`. Null where the link needs none in version 3. */
const operations = {
  logIn: ["POST v1/auth/login", "POST v3/auth/user/login"],
  namespaces: ["GET v1/console/namespaces", "GET v3/admin/core/namespace/list"],
  clients: ["GET v2/ns/client/list", "GET v3/admin/ns/client/list"],
  servicesOfClient: ["GET v2/ns/client/publish/list", "GET v3/admin/ns/client/publish/list"],
  services: ["GET v1/ns/catalog/services", "GET v3/admin/ns/service/list"],
  service: ["GET v1/ns/catalog/service", "GET v3/admin/ns/service"],
  instances: ["GET v1/ns/catalog/instances", "GET v3/admin/ns/instance/list"],
  register: ["POST v1/ns/instance", "POST v3/client/ns/instance"],
  deregister: ["DELETE v1/ns/instance", "DELETE v3/client/ns/instance"],
  heartbeat: ["PUT v1/ns/instance/beat", "POST v3/client/ns/instance heartBeat=true"],
  removeMetadata: ["DELETE v1/ns/instance/metadata/batch", "DELETE v3/admin/ns/instance/metadata/batch"],
  search: ["GET v1/cs/configs", "GET v3/admin/cs/config/list"],
  // A page beyond the last one has only the count.
  overview: [
    "GET v1/cs/configs pageNo=1000000&pageSize=1",
    "GET v3/admin/cs/config/list pageNo=1&pageSize=1000000",
  ],
  names: ["GET v1/cs/history/configs", "GET v3/admin/cs/history/configs"],
  configuration: ["GET v1/cs/configs show=all", "GET v3/admin/cs/config"],
  beta: ["GET v1/cs/configs beta=true", "GET v3/admin/cs/config/beta"],
  publish: ["POST v1/cs/configs", "POST v3/admin/cs/config"],
  delete: ["DELETE v1/cs/configs", "DELETE v3/admin/cs/config"],
  listen: ["POST v1/cs/configs/listener", null],
} as const;

/**
 * A Nacos server replicates only the ephemeral instances that it is responsible for. In version 1 the others forward these
 * writes to it. In version 3 they keep the write to themselves (alibaba/nacos#14992), so version 1 always comes first.
 */
const forwarded: readonly Operation[] = ["register", "deregister", "heartbeat"];

export type Operation = keyof typeof operations;
export type Asked = [Request, MemberResponse];
type Parameters = Readonly<Record<string, string>>;
type Options = Pick<Request, "signal" | "headers" | "waitMs">;

/** The server has the operation in neither version. */
export class NoSuchOperation extends Error {}

const login = z.object({ accessToken: z.string(), tokenTtl: z.number() });

export class NacosApi {
  /** Empty for `public`. */
  readonly namespace: string;
  /** The version that worked last. Version 1 comes first, because it has long polls and may need no login. */
  version: 1 | 3 = 1;
  readonly #remote: Remote;
  readonly #http: RemoteHttp;
  #session: { readonly token: string; readonly renewAt: number } | null = null;

  constructor(remote: Remote) {
    this.namespace = ["public", "default"].includes(remote.address.path) ? "" : remote.address.path;
    this.#remote = remote;
    this.#http = new RemoteHttp(remote);
  }

  /** The parameters have the names of version 1. Rejects with `NoSuchOperation`, and if Nacos 3 wants a login. */
  async ask(operation: Operation, parameters: Parameters, options: Options): Promise<Asked> {
    const token = await this.#token(options.signal);
    const headers = { ...options.headers, ...(token !== null && { authorization: `Bearer ${token}` }) };
    const asked = await this.#send(operation, parameters, { ...options, headers });
    if (asked[1].status !== 403) return asked;
    this.#session = null;
    if (token === null && isVersion3(asked))
      throw new Error("Nacos 3 requires a login. Start the link with --remote-user and --remote-secret-file");
    return asked;
  }

  close(): void {
    this.#http.close();
  }

  async #send(operation: Operation, parameters: Parameters, options: Options): Promise<Asked> {
    const failures: string[] = [];
    const first = forwarded.includes(operation) ? 1 : this.version;
    for (const version of [first, first === 1 ? 3 : 1] as const) {
      const line = operations[operation][version === 1 ? 0 : 1];
      if (line === null) continue;
      const request = { ...options, ...requestOf(line, version === 1 ? parameters : inVersion3(parameters)) };
      const response = await this.#askAnyHost(request, operation);
      if (!isUnknownPath(response)) {
        if (failures.length > 0) this.version = version;
        // Version 3 sends some failures with status 200.
        const hasFailed = version === 3 && isSuccess(response) && codeIn(response) !== 0;
        return [request, hasFailed ? { ...response, status: 500 } : response];
      }
      failures.push(unexpected(request, { ...response, body: "" }).message);
    }
    throw new NoSuchOperation(failures.join(", and "));
  }

  /**
   * Nacos refuses single entries with status 500, so the next request may meet a host that is down. Writes are not repeated
   * here, because the sides look just before each.
   */
  async #askAnyHost(request: Request, operation: Operation): Promise<MemberResponse> {
    const isRepeatable = request.method === "GET" || operation === "heartbeat" || operation === "logIn";
    for (let left = isRepeatable ? this.#remote.address.hosts.length - 1 : 0; ; left -= 1) {
      try {
        return await this.#http.ask(request);
      } catch (error) {
        if (left === 0 || request.signal.aborted || error instanceof LinkError || error instanceof TooLarge)
          throw error;
      }
    }
  }

  async #token(signal: AbortSignal): Promise<string | null> {
    const password = await this.#remote.secret();
    if (password === null) return null;
    if (this.#session === null || clock.now() > this.#session.renewAt) {
      const asked = await this.#send("logIn", { username: this.#remote.user, password }, { signal });
      // Nacos 3 responds to a wrong password with status 500, and a text about API compatibility.
      if (asked[1].status === 500)
        throw new Error(
          `the login failed. Check --remote-user and --remote-secret-file: ${unexpected(...asked).message}`,
        );
      const { accessToken, tokenTtl } = bodyOf(...asked, login);
      this.#session = { token: accessToken, renewAt: clock.now() + tokenTtl * 500 };
    }
    return this.#session.token;
  }
}

function requestOf(line: string, parameters: Parameters): Pick<Request, "method" | "path" | "body"> {
  const [method, below, fixed] = line.split(" ") as [NonNullable<Request["method"]>, string, string?];
  const form = new URLSearchParams([...Object.entries(parameters), ...new URLSearchParams(fixed)]);
  const path = `/nacos/${below}`;
  return method === "POST" ? { method, path, body: form } : { method, path: `${path}?${form.toString()}` };
}

function inVersion3({
  tenant,
  group,
  config_tags: configTags,
  serviceName,
  ...others
}: Parameters): Parameters {
  const service = serviceName === undefined ? undefined : readService(serviceName, "");
  return {
    ...others,
    ...(tenant !== undefined && { namespaceId: tenant || "public" }),
    ...(group !== undefined && { groupName: group }),
    ...(configTags !== undefined && { configTags }),
    ...(service !== undefined && { serviceName: service.name, groupName: service.group }),
  };
}

export function isVersion3([{ path }]: Asked): boolean {
  return path.startsWith("/nacos/v3/");
}

/** Of the wrapper that versions 2 and 3 have. 0 is success, or no wrapper. */
function codeIn({ body }: MemberResponse): number {
  return Number(/^\s*\{\s*"code"\s*:\s*(\d+)/.exec(body)?.[1] ?? 0);
}

/** For a resource, an instance and a service. */
const notFoundCodes = [20_004, 21_003, 21_008];
/** Of the catalog in version 1: Nacos' texts and Rollcall's. They are exact, because proxies have similar ones. */
const notFoundTexts = /\b(?:service \S+@@.+|cluster \S+) is not found!|^service not found: \S+@@/;

/** Whether Nacos says that the subject does not exist. A bare 404 may be about the path, and must remove no copy. */
export function isAbsent(response: MemberResponse): boolean {
  const { status, body } = response;
  return notFoundCodes.includes(codeIn(response)) || (status === 404 && notFoundTexts.test(body));
}

function isUnknownPath(response: MemberResponse): boolean {
  const { status, body } = response;
  if (status === 500) return body.includes("No static resource");
  return [404, 410, 501].includes(status) && !isAbsent(response);
}

/** Rejects a failure. `data` describes what version 3 has inside its wrapper. */
export function dataOf<Result>(
  asked: Asked,
  version1: z.ZodType<Result>,
  data: z.ZodType<NoInfer<Result>> = version1,
): Result {
  return isVersion3(asked) ? bodyOf(...asked, z.object({ data })).data : bodyOf(...asked, version1);
}

/** Pages are offsets into a set that changes, so lists are read as one page. */
export const onePage = { pageNo: "1", pageSize: "1000000" };

/** The items of such a page in version 3. */
export function wholePage<Item>(item: z.ZodType<Item>): z.ZodType<Item[]> {
  return z
    .object({ totalCount: z.number(), pageItems: z.array(item) })
    .refine(({ totalCount, pageItems }) => pageItems.length >= totalCount, "the list is cut short")
    .transform(({ pageItems }) => pageItems);
}
