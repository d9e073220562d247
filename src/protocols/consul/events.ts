/**
 * Events that programs send to each other, such as those of Spring Cloud Bus. The last ones are kept in one key, which
 * no client of the key-value store sees: https://developer.hashicorp.com/consul/api-docs/event
 */

import { randomUUID } from "node:crypto";
import { z } from "zod";
import { keyRoots, type Key } from "../../state/keyspace/model.ts";
import { json, type HttpResponse } from "../../serving/listeners/http/response.ts";
import { anyKey } from "../../serving/follow/selection.ts";
import { readBytes } from "../../serving/listeners/http/body.ts";
import { invalidArgument } from "../../serving/input/invalid.ts";
import type { Resource } from "../../serving/access/rights.ts";
import { finish } from "../../base/lib/steps.ts";
import type { Caller } from "../../serving/contract.ts";
import { SharedWrites } from "../../serving/writes/shared-writes.ts";
import { readRecord, writeRecordOver } from "../common/records.ts";
import { queryHeaders, waitUntil } from "./blocking.ts";
import { filterOf, type ConsulCall } from "./call.ts";
import { factsOf } from "./translation/facts.ts";
import { shapes } from "./filter/selectors.ts";
import { goPattern } from "./go-formats/pattern.ts";
import { tagsOf } from "./translation/instances.ts";
import { servicesOn } from "./services/lookup.ts";
import { parseStored } from "../../base/lib/parse-stored.ts";

const storedEvents = z.array(
  z.object({
    ID: z.guid(),
    Name: z.string(),
    Payload: z.string().nullable(),
    NodeFilter: z.string(),
    ServiceFilter: z.string(),
    TagFilter: z.string(),
    Version: z.int(),
    LTime: z.int(),
  }),
);
type Event = z.output<typeof storedEvents>[number];

const record = "consul-events";
/** The number that an agent of Consul keeps. That many fit into `bytesMax` if they keep to Consul's 512 bytes. */
const eventsMax = 256;
const bytesMax = 256 * 1024;
const payloadBytesMax = 8_192;
/** A token needs the right on the key with the name of the event. */
function resourceOf(name: string): Resource {
  return { kind: "keys", namespace: null, name };
}

export async function fireEvent(call: ConsulCall): Promise<HttpResponse> {
  const { exchange, query, names, bodyLimits } = call;
  const { event: name = "" } = names;
  call.caller.must("write", resourceOf(name));
  const payload = await readBytes(exchange, { bytesMax: payloadBytesMax, ...bodyLimits });
  const patternIn = (parameter: string): string => {
    const pattern = query.get(parameter) ?? "";
    goPattern(pattern, parameter);
    return pattern;
  };
  const event = {
    ID: randomUUID(),
    Name: name,
    Payload: payload.length === 0 ? null : payload.toString("base64"),
    NodeFilter: patternIn("node"),
    ServiceFilter: patternIn("service"),
    TagFilter: patternIn("tag"),
    Version: 1,
  };
  if (event.TagFilter !== "" && event.ServiceFilter === "")
    throw invalidArgument([{ pointer: "tag", detail: "needs service" }]);
  await call.caller.update(record, () => append(call.caller, event));
  return json(200, { ...event, LTime: 0 });
}

type NewEvent = Omit<Event, "LTime">;

class EventWrites extends SharedWrites<NewEvent, void> {}

function append(caller: Caller, event: NewEvent): Promise<void> {
  const present = readRecord(caller, record);
  return caller.core.shared(EventWrites).join(record, present?.modRevision, event, (added) => {
    const before = eventsIn(present);
    const firstTime = (before.at(-1)?.LTime ?? 0) + 1;
    const all = [...before, ...added.map((one, i) => ({ ...one, LTime: firstTime + i }))];
    return writeRecordOver(caller, record, present, newest(all));
  });
}

/** As many of the last events as the limits allow, encoded. */
function newest(events: readonly Event[]): Buffer {
  const kept: string[] = [];
  let bytes = 0;
  for (const event of events.slice(-eventsMax).toReversed()) {
    const encoded = JSON.stringify(event);
    bytes += Buffer.byteLength(encoded);
    if (bytes > bytesMax) break;
    kept.push(encoded);
  }
  return Buffer.from(`[${kept.toReversed().join(",")}]`);
}

/** The index is that of the last event, made from its id. Spring uses it to skip the events that it has already seen. */
export async function listEvents(call: ConsulCall): Promise<HttpResponse> {
  const { query, caller } = call;
  const name = query.get("name") ?? "";
  const isKept = filterOf(call, shapes.event);
  const isMeant = (event: Event): boolean =>
    (name === "" || event.Name === name) &&
    caller.rights.may("read", resourceOf(event.Name)) &&
    isKept(event) &&
    isForMachine(call, event);
  const all = (): readonly Event[] => eventsIn(readRecord(caller, record));
  const index = (): string => indexOf(all().findLast(isMeant));
  const seen = query.get("index") ?? "";
  if (!["", "0"].includes(seen))
    await waitUntil(call, [anyKey(keyRoots.members + record)], () => index() !== seen);
  const events = all().filter(isMeant);
  if (events.length === 0) caller.requireCaughtUp();
  return json(200, events, { ...queryHeaders(call, 0), "X-Consul-Index": index() });
}

/** An agent takes an event only if the filters match its node and one of its services. */
function isForMachine(call: ConsulCall, { NodeFilter, ServiceFilter, TagFilter }: Event): boolean {
  if (NodeFilter !== "" && !matches(NodeFilter, call.machine)) return false;
  if (ServiceFilter === "") return true;
  return finish(servicesOn(call, call.machine)).some(
    (service) =>
      matches(ServiceFilter, factsOf(service).id) &&
      (TagFilter === "" || tagsOf(service).some((tag) => matches(TagFilter, tag))),
  );
}

/** Earlier releases stored filters without validating them. */
function matches(pattern: string, text: string): boolean {
  try {
    return goPattern(pattern, "filter")(text);
  } catch {
    return false;
  }
}

/** Each waiting client asks at each new event. */
const decoded = new WeakMap<Key, readonly Event[]>();

function eventsIn(stored: Key | null): readonly Event[] {
  if (stored === null) return [];
  const events = decoded.getOrInsertComputed(
    stored,
    () => parseStored(Buffer.from(stored.value).toString(), storedEvents) ?? [],
  );
  return events;
}

/** Consul's own formula. */
function indexOf(event: Event | undefined): string {
  if (event === undefined) return "1";
  const digits = event.ID.replaceAll("-", "");
  return String(BigInt(`0x${digits.slice(0, 16)}`) ^ BigInt(`0x${digits.slice(16)}`));
}
