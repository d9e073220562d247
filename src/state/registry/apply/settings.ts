/** The settings of a service. Setting them creates the service if it does not exist. */

import { hasAtMost } from "../../../base/lib/characters.ts";
import { compareText } from "../../../base/lib/names.ts";
import { sumOf, writeSplit, type TrafficSplit } from "../../../base/lib/traffic-split.ts";
import type { RegistryResult, SetSettings } from "../commands.ts";
import { definitionFields } from "../check-codec.ts";
import { definitionFault } from "../check-faults.ts";
import { serviceCheckId, type ProbeCheck } from "../checks.ts";
import { isWhole, nameFault } from "../declaration.ts";
import { registryLimits } from "../limits.ts";
import { defaultServiceSettings, type ServiceSettings } from "../model.ts";
import { changeService, type Context } from "./change.ts";
import { applyServiceCheck } from "./checks.ts";
import { failure } from "../../common/failure.ts";
import { isInForce } from "../../common/versions.ts";
import { checkSplit } from "../partial-changes.ts";
import { bytesOfService, bytesOfSettings } from "../size.ts";

const settingNames = Object.keys(defaultServiceSettings) as (keyof ServiceSettings)[];

export function applySetSettings(context: Context, command: SetSettings): RegistryResult {
  const { state } = context;
  const { namespace, service } = command;
  const wrongName = nameFault({ namespace, service }, state.counters.commandVersion);
  if (wrongName !== null) return failure("invalid_argument", wrongName);
  const present =
    state.catalog.service(command.namespace, command.service)?.effectiveSettings ?? defaultServiceSettings;
  const outdated = checkSplit(command, present.trafficSplit);
  if (outdated !== null) return outdated;
  const { trafficSplit = present.trafficSplit } = command.changes;
  const settings: ServiceSettings = {
    ...present,
    ...command.changes,
    trafficSplit: trafficSplit.toSorted(([left], [right]) => compareText(left, right)),
  };
  const fault = settingsFault(settings) ?? splitFault(settings.trafficSplit) ?? checkFault(settings.check);
  if (fault !== null) return failure("invalid_argument", fault);

  const changed = settingNames.filter((name) => !isSame(settings[name], present[name]));
  if (changed.length > 0) {
    const isDefault = settingNames.every((name) => isSame(settings[name], defaultServiceSettings[name]));
    const owner = isInForce("everythingCounts", state.counters) ? state.ownerFor(context.envelope) : null;
    const bytes = isDefault ? 0 : bytesOfService({ namespace, name: service }) + bytesOfSettings(settings);
    const added = bytes - (state.catalog.service(namespace, service)?.settingsBytes ?? 0);
    const refused = state.quotas.fault([{ namespace: null, token: owner, instances: 0, bytes: added }]);
    if (refused !== null) return refused;
    const stored = state.catalog.ensure(namespace, service);
    stored.changeSettings(isDefault ? null : settings, owner);
    const reason = changed
      .map((name) => `${name} ${written(present[name])} -> ${written(settings[name])}`)
      .join(", ");
    changeService(context, stored, { type: "settings", reason });
    if (changed.includes("check")) applyServiceCheck(context, stored);
  }
  return { ok: true, kind: "setSettings", settings, revision: state.counters.revision };
}

type Setting = ServiceSettings[keyof ServiceSettings];

function isCheck(value: Setting): value is ProbeCheck {
  return typeof value === "object" && value !== null && "kind" in value;
}

function isSame(left: Setting, right: Setting): boolean {
  const text = (value: Setting): string => JSON.stringify(isCheck(value) ? definitionFields(value) : value);
  return text(left) === text(right);
}

/** For the history. */
function written(value: Setting): string {
  if (value === null) return "none";
  if (isCheck(value)) return `${value.kind} every ${value.intervalMs} ms`;
  return typeof value === "number" ? String(value) : writeSplit(value);
}

function settingsFault(settings: ServiceSettings): string | null {
  const limits = registryLimits;
  const ranges = {
    protectionMinInstances: [0, limits.protectionMinInstancesMax],
    protectionMaxExpiredPercent: [0, 100],
    protectionWindowMs: [limits.protectionWindowMsMin, limits.protectionWindowMsMax],
    protectionHoldMs: [limits.protectionHoldMsMin, limits.protectionHoldMsMax],
  } as const;
  for (const name of Object.keys(ranges) as (keyof typeof ranges)[]) {
    const [min, max] = ranges[name];
    if (!isWhole(settings[name], min, max)) return `${name} must be a whole number from ${min} to ${max}`;
  }
  return null;
}

function checkFault(check: ProbeCheck | null): string | null {
  if (check === null) return null;
  return check.id === serviceCheckId ? definitionFault(check) : `the id of check must be ${serviceCheckId}`;
}

function splitFault(split: TrafficSplit): string | null {
  const { splitVersions, versionChars } = registryLimits;
  if (split.length > splitVersions) return `trafficSplit may have at most ${splitVersions} versions`;
  if (new Set(split.map(([version]) => version)).size < split.length)
    return "trafficSplit has a version twice";
  if (!split.every(([version]) => version !== "" && hasAtMost(versionChars, version)))
    return `the versions of trafficSplit must have 1 to ${versionChars} characters`;
  if (!split.every(([, percent]) => isWhole(percent, 0, 100)) || sumOf(split) > 100)
    return "the shares of trafficSplit must be whole percentages, together at most 100";
  return null;
}
