/**
 * Answers mDNS queries of rpcx's clients with the instances of one service, as rpcx's servers answer them for
 * themselves (RFC 6762 and RFC 6763; the content of the TXT record is rpcx's own).
 */

import { hash } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIP, isIPv4 } from "node:net";
import { AUTHORITATIVE_ANSWER, encode, type Answer, type DecodedPacket } from "dns-packet";
import { readerOf } from "../../serving/access/identity.ts";
import { givenMetadata } from "../../base/lib/reserved.ts";
import { RollcallError } from "../../base/lib/errors.ts";
import { hostAndPort } from "../../base/lib/host-and-port.ts";
import { canonicalIp } from "../../base/net/ip-address.ts";
import type { ServingCore } from "../../serving/contract.ts";
import { policies } from "../../serving/policy.ts";
import { datagram } from "../../serving/request.ts";
import { effective, type Instance } from "../../state/registry/model.ts";
import type { MachineView } from "../../state/machine/view.ts";
import { finish } from "../../base/lib/steps.ts";
import { splitOf, withoutVersionsAtZero } from "../common/split-weights.ts";
import { decodePacket } from "../../base/net/dns-message.ts";
import { labelOfIp } from "../dns/names.ts";

/** The address for queries and responses (RFC 6762, 3). */
export const multicast = { host: "224.0.0.251", port: 5_353 } as const;

/** The name that rpcx's clients query, whatever the name of their service. */
const kind = "_rpcxservices.local";

/** Seconds. Short, because nothing notifies clients that an instance is gone. */
const ttl = 10;
/** Each takes a datagram of its own. */
const instancesMax = 100;
/** The longest text in a TXT record. */
const textBytesMax = 255;

export class MdnsAnnouncer {
  readonly #socket: Socket;

  /** Resolves when it listens for queries about `service`. Rejects if the port is taken. */
  static async open(core: ServingCore, service: string): Promise<MdnsAnnouncer> {
    // Other programs on this machine use the port too.
    const socket = createSocket({ type: "udp4", reuseAddr: true });
    socket.bind(multicast.port);
    await once(socket, "listening");
    socket.addMembership(multicast.host);
    socket.on("error", (err) => core.logger.warn({ err }, "mDNS failed"));
    socket.on("message", (message, { address }) => {
      const send = (response: Buffer): void =>
        socket.send(response, multicast.port, multicast.host, () => {});
      // It fails if the port has closed meanwhile.
      respond(core, message, { service, address })
        .then((responses) => responses.forEach(send))
        .catch(() => {});
    });
    return new MdnsAnnouncer(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#socket.close(resolve));
  }
}

/** One datagram for each instance, because clients need all its records together. Never rejects. */
export async function respond(
  core: ServingCore,
  message: Buffer,
  { service, address }: { readonly service: string; readonly address: string },
): Promise<readonly Buffer[]> {
  const query = decodePacket(message);
  const isRequested = query?.questions?.some(
    ({ name, type }) => name.toLowerCase() === kind && type === "PTR",
  );
  if (query?.type !== "query" || isRequested !== true || core.member === null) return [];
  let responses: readonly Buffer[] = [];
  const request = datagram("mdns", "udp", address, readerOf(null), (thrown) => {
    if (!(thrown instanceof RollcallError)) core.reportBug("mDNS query failed", thrown);
  });
  await core.serve(request, policies.discover, (caller) => {
    // Clients add up all responses, so a member that may have outdated instances stays silent.
    caller.requireCaughtUp();
    responses = responsesTo(query, caller.view, service);
  });
  return responses;
}

function responsesTo(query: DecodedPacket, registry: MachineView, service: string): readonly Buffer[] {
  // The client lists what it knows already (RFC 6762, 7.1).
  const known = new Set(query.answers?.map((answer) => (answer.type === "PTR" ? answer.data : "")));
  const instances = registry
    .instances("default", service, { statuses: ["up"] })
    .filter(({ declared }) => isIP(declared.host) !== 0);
  return finish(withoutVersionsAtZero(splitOf(registry, instances), instances))
    .filter((instance) => !known.has(nameOf(instance)))
    .slice(0, instancesMax)
    .map((instance) =>
      encode({ type: "response", flags: AUTHORITATIVE_ANSWER, answers: recordsOf(instance) }),
    );
}

/** A label has no dots, and at most 63 bytes. An id that needs more is replaced by its hash. */
function nameOf({ id }: Instance): string {
  const label = id.replaceAll(".", "-");
  return `${Buffer.byteLength(label) <= 63 ? label : hash("sha1", id)}.${kind}`;
}

function recordsOf(instance: Instance): Answer[] {
  const name = nameOf(instance);
  const { host, port } = instance.declared;
  const target = `${labelOfIp(host)}.local`;
  return [
    { type: "PTR", name: kind, ttl, data: name },
    { type: "SRV", name, ttl, data: { port, target } },
    { type: "TXT", name, ttl, data: textOf(instance) },
    { type: isIPv4(host) ? "A" : "AAAA", name: target, ttl, data: canonicalIp(host) ?? host },
  ];
}

/** A list of services as JSON, percent-encoded. Metadata is left out if it does not fit. */
function textOf(instance: Instance): string {
  const { scheme, ...address } = effective(instance);
  const meta = String(new URLSearchParams(Object.fromEntries(givenMetadata(address))));
  const described = { service_address: `${scheme ?? "tcp"}@${hostAndPort(address)}` };
  const text = encodeURIComponent(JSON.stringify([{ service: instance.service, meta, ...described }]));
  return text.length <= textBytesMax ? text : encodeURIComponent(JSON.stringify([described]));
}
