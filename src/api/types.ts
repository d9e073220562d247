/** The types of the responses of our own API, derived from `schemas.ts`. Importing this file loads nothing. */

import type { z } from "zod";
import type * as schemas from "./schemas.ts";

/** Read-only at every depth. */
export type Frozen<Value> = Value extends object
  ? { readonly [Key in keyof Value]: Frozen<Value[Key]> }
  : Value;

/** An optional field may also be `undefined`, which `JSON.stringify` leaves out. */
export type Json<Name extends keyof typeof schemas> = Frozen<z.output<(typeof schemas)[Name]>>;

export type InstanceJson = Json<"instance">;
export type HeldJson = NonNullable<InstanceJson["held"]>;
export type CheckState = Json<"checkState">;
export type ServiceJson = Json<"services">["services"][number];
export type HistoryEventJson = Json<"history">["events"][number];
export type RecentEvent = Json<"recentEvents">["events"][number];
export type SettingsJson = Json<"serviceSettings">["settings"];
export type ServiceCheckJson = NonNullable<SettingsJson["check"]>;
export type TokenJson = Json<"token">;
export type QuotaJson = Json<"quota">;
export type ListedKey = Json<"keyPage">["keys"][number];
export type ExportedKey = Json<"exportedKey">;
export type EndingCredential = NonNullable<ClientList["endingCredentials"]>["inUse"][number];
export type ClusterClient = Json<"clientList">["clients"][number];
export type ClientList = Json<"clientList">;
export type MemberSetup = NonNullable<Json<"cluster">["setup"]>;
export type Election = Json<"activity">["elections"][number];
export type Explanation = Json<"explanation">["instances"][number];
export type ReadinessCheck = Json<"cluster">["checks"][number];
export type Cluster = Json<"cluster">;
export type ClusterMember = Cluster["members"][number];
export type AuditEntry = Json<"auditEntry">;
export type LargestUsers = Json<"usage">;
export type ServiceSettings = Json<"serviceSettings">;
