/** Turns the bytes of a query into those of its response. */

import { RollcallError } from "../../base/lib/errors.ts";
import { codeOf, codes, isQuery, readQuery, responseTo, type Query } from "../../base/net/dns-message.ts";
import type { Origin } from "../../base/net/dns-server.ts";
import type { Identity } from "../../serving/access/identity.ts";
import type { Caller, ServingCore } from "../../serving/contract.ts";
import { policies } from "../../serving/policy.ts";
import { datagram } from "../../serving/request.ts";
import { domainOf } from "./names.ts";
import { recordsFor, startOfAuthority } from "./records.ts";

export interface DnsOptions {
  readonly core: ServingCore;
  /** Names outside of these are refused. In lower case. */
  readonly domains: readonly string[];
  /** May stand before the domain: `web.service.dc1.consul`. */
  readonly datacenter: string;
}

/** For the metrics. Other codes count as 400. */
const httpStatuses: Readonly<Record<number, number>> = {
  [codes.done]: 200,
  [codes.unknownName]: 404,
};

/**
 * Without a leader, answers come from this member's own state, but not forever: DNS cannot report their age.
 * Milliseconds.
 */
const staleMsMax = 3_600_000;
/** A member that has just started catches up first. Clients ask another server after a few seconds. */
const waitMs = 2_000;

/** Null: no response, because the message is not a query, or after a bug. */
export async function respond(
  message: Buffer,
  from: Origin,
  reader: Identity,
  options: DnsOptions,
): Promise<Buffer | null> {
  if (!isQuery(message)) return null;
  const { core } = options;
  const query = readQuery(message, from.transport);
  let response: Buffer | null = null;
  const request = datagram("dns", from.transport, from.address, reader, (thrown) => {
    if (!(thrown instanceof RollcallError)) return core.reportBug("DNS query failed", thrown);
    const code = thrown.code === "forbidden" ? codes.refused : codes.failed;
    response = Buffer.isBuffer(query) ? query : responseTo(query, code);
  });
  await core.serve(request, policies.discover, async (caller) => {
    response = await responseFor(caller, query, options);
    request.status = httpStatuses[codeOf(response)] ?? 400;
  });
  return response;
}

/** `query`: what `readQuery` has given. */
export async function responseFor(
  caller: Caller,
  query: Query | Buffer,
  { domains, datacenter }: Omit<DnsOptions, "core">,
): Promise<Buffer> {
  if (Buffer.isBuffer(query)) return query;
  const domain = domainOf(query.question.name, domains);
  if (domain === null || query.question.class !== "IN") return responseTo(query, codes.refused);
  await caller.read({ waitMs, maxStaleMs: staleMsMax });
  const records = await recordsFor(query, domain, { caller, domains, datacenter });
  if (records?.answers?.length || records?.isTruncated) return responseTo(query, codes.done, records);
  const code = records === null ? codes.unknownName : codes.done;
  return responseTo(query, code, { authorities: [startOfAuthority(domain)] });
}
