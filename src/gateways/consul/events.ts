/**
 * Events that programs send to each other, such as those of Spring Cloud Bus. The last ones are kept in one
 * key, which no client of the key-value store sees: https://developer.hashicorp.com/consul/api-docs/event
 */

import { randomUUID } from "node:crypto";
import { json, type Answer } from "../../ports/answer.ts";
import { readBytes } from "../../ports/body.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import { submit } from "../../serving/submit.ts";
import { RollcallError } from "../../lib/errors.ts";
import { keyRoots } from "../../keyspace/model.ts";
import { answerNow, waitUntil, type ConsulCall } from "./call.ts";

interface Event {
  readonly ID: string;
  readonly Name: string;
  readonly Payload: string | null;
  readonly NodeFilter: string;
  readonly ServiceFilter: string;
  readonly TagFilter: string;
  readonly Version: number;
  readonly LTime: number;
}

const key = `${keyRoots.members}consul-events`;
/** The number that an agent of Consul keeps. */
const eventsMax = 256;
const payloadBytesMax = 8_192;
const attemptsMax = 20;

export async function fireEvent(call: ConsulCall): Promise<Answer> {
  const { exchange, query, names, arrival, member } = call;
  const payload = await readBytes(exchange, { bytesMax: payloadBytesMax, ...arrival });
  const event = {
    ID: randomUUID(),
    Name: names["event"] ?? "",
    Payload: payload.length === 0 ? null : Buffer.from(payload).toString("base64"),
    NodeFilter: query.get("node") ?? "",
    ServiceFilter: query.get("service") ?? "",
    TagFilter: query.get("tag") ?? "",
    Version: 1,
  };
  if (event.TagFilter !== "" && event.ServiceFilter === "")
    throw invalidArgument([{ pointer: "tag", detail: "needs service" }]);
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    const present = member.registry.key(key);
    const before = eventsOf(call);
    const numbered = { ...event, LTime: (before.at(-1)?.LTime ?? 0) + 1 };
    const value = Buffer.from(JSON.stringify([...before, numbered].slice(-eventsMax)));
    const compare = [
      { name: key, target: "modRevision", is: "=", value: present?.modRevision ?? 0 },
    ] as const;
    const success = [{ kind: "put", name: key, value, lease: "" }] as const;
    const { succeeded } = await submit(call, { kind: "transaction", compare, success, failure: [] });
    if (succeeded) return json(200, { ...event, LTime: 0 });
  }
  throw new RollcallError("overloaded", "Many events are sent at the same time. Try again.", {
    retryAfterMs: 1_000,
  });
}

/**
 * The index is that of the last event, made from its id. Spring uses it to skip the events that it has already seen.
 */
export async function listEvents(call: ConsulCall): Promise<Answer> {
  const { query } = call;
  const name = query.get("name") ?? "";
  const listed = (): Event[] => eventsOf(call).filter((event) => name === "" || event.Name === name);
  const index = (): string => indexOf(listed().at(-1));
  const seen = query.get("index") ?? "";
  if (!["", "0"].includes(seen)) await waitUntil(call, ["others"], () => index() !== seen);
  const answer = answerNow(call, listed());
  return { ...answer, headers: { ...answer.headers, "X-Consul-Index": index() } } as Answer;
}

function eventsOf({ member }: ConsulCall): Event[] {
  const present = member.registry.key(key);
  return present === null ? [] : (JSON.parse(Buffer.from(present.value).toString()) as Event[]);
}

/** Consul's own formula. */
function indexOf(event: Event | undefined): string {
  if (event === undefined) return "1";
  const digits = event.ID.replaceAll("-", "");
  return String(BigInt(`0x${digits.slice(0, 16)}`) ^ BigInt(`0x${digits.slice(16)}`));
}
