import { decode, encode } from "dns-packet";
import { respond } from "../../../src/protocols/mdns/announcer.ts";
import type { Driver } from "../driver.ts";
import { noKeys, noMembers, onlyPolls, onlyReads } from "../driver-parts.ts";

const query = encode({ type: "query", questions: [{ type: "PTR", name: "_rpcxservices.local" }] });
const silence = new Error("no response");
const noTokens = "mDNS has no tokens";

export const drivers: readonly Driver[] = [
  {
    title: "mDNS",
    // Without a socket, because a multicast would reach the whole network, and both members.
    list: async ({ core }, service) => {
      const answers = (await respond(core, query, { service, address: "127.0.0.1" })).flatMap(
        (response) => decode(response).answers ?? [],
      );
      const ports = answers.flatMap((answer) => (answer.type === "SRV" ? [answer.data.port] : []));
      if (ports.length === 0) throw silence;
      return ports;
    },
    provide: onlyReads,
    subscribe: onlyPolls,
    store: noKeys,
    members: noMembers,
    refusalOf: (error) => (error === silence ? "unavailable" : null),
    exceptions: {
      tokenNamespace: noTokens,
      teams: noTokens,
      exhaustion: noTokens,
      newToken: noTokens,
      withoutToken: noTokens,
    },
  },
];
