/** Events as arrays of fields, and back. */

import type { FieldReader } from "../../base/lib/message-pack.ts";
import type { RegistryEvent } from "./commands.ts";
import { changeFields, readChange } from "../keyspace/codec.ts";
import {
  readKey,
  readPrevious,
  readSplit,
  readWholeInstance,
  serviceEventFields,
} from "../registry/codec.ts";

/** Everything but the revision: records have it in their key. */
export function eventFields(event: RegistryEvent): readonly unknown[] {
  if (event.type === "keys") return [event.type, event.changes.map(changeFields)];
  return serviceEventFields(event);
}

export function readEvent(revision: number, fields: FieldReader): RegistryEvent {
  const type = fields.oneOf(["put", "delete", "service", "keys"]);
  switch (type) {
    case "put":
      return {
        type,
        revision,
        instance: fields.nested("instance", readWholeInstance),
        ...readPrevious(fields),
      };
    case "delete": {
      const { namespace, service, id } = fields.nested("key", readKey);
      const reason = fields.oneOf(["deregistered", "expired"]);
      return { type, revision, namespace, service, id, reason, ...readPrevious(fields) };
    }
    case "service":
      return {
        type,
        revision,
        namespace: fields.text(),
        service: fields.text(),
        protected: fields.boolean(),
        ...(fields.hasMore() && { trafficSplit: readSplit(fields) }),
      };
    case "keys": {
      const changes = fields.list("changes", (item) => item.nested("change", readChange));
      return { type, revision, changes };
    }
  }
}
