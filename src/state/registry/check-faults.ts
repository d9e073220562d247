/** The rules for checks. They are part of the state machine, like those in `declaration.ts`. */

import { hasAtMost } from "../../base/lib/characters.ts";
import {
  definitionLength,
  isProbe,
  serviceCheckId,
  type CheckDefinition,
  type DeclaredCheck,
  type HttpCheck,
  type ProbeCheck,
} from "./checks.ts";
import { isWhole, tooLong } from "./declaration.ts";
import { registryLimits } from "./limits.ts";

/** The first rule that the checks of a registration break, as a sentence; null for none. */
export function checksFault(checks: readonly DeclaredCheck[]): string | null {
  const { checksPerInstance, checkTextChars, checkOutputChars } = registryLimits;
  if (checks.length > checksPerInstance) return `an instance may have at most ${checksPerInstance} checks`;
  const ids = new Set<string>();
  let length = 0;
  for (const { definition, initial } of checks) {
    const { id } = definition;
    if (id === serviceCheckId) return `the check id ${id} is reserved for the check of the service`;
    if (ids.has(id)) return `two checks have the id ${JSON.stringify(id)}`;
    ids.add(id);
    length += definitionLength(definition);
    const fault = definitionFault(definition);
    if (fault !== null) return fault;
    if (!hasAtMost(checkOutputChars, initial?.output ?? ""))
      return tooLong("the output of a check", checkOutputChars);
  }
  return length > checkTextChars ? tooLong("the checks of an instance", checkTextChars) : null;
}

export function definitionFault(definition: CheckDefinition): string | null {
  const { checkIdChars, checkTextChars, checkTimeMsMax } = registryLimits;
  const { id, deregisterAfterMs } = definition;
  if (id === "" || !hasAtMost(checkIdChars, id))
    return `a check id must have 1 to ${checkIdChars} characters`;
  if (definitionLength(definition) > checkTextChars) return tooLong("a check", checkTextChars);
  const fault =
    rangeFault("deregisterAfterMs", deregisterAfterMs ?? 1, 1, checkTimeMsMax) ??
    (definition.kind === "ttl" ? rangeFault("ttlMs", definition.ttlMs, 1, checkTimeMsMax) : null) ??
    (isProbe(definition) ? probeFault(definition) : null);
  return fault === null ? null : `check ${JSON.stringify(id)}: ${fault}`;
}

function probeFault(probe: ProbeCheck): string | null {
  const { hostChars, checkIntervalMsMin, checkIntervalMsMax, checkTimeoutMsMax, checkThresholdMax } =
    registryLimits;
  if (probe.host === "" || !hasAtMost(hostChars, probe.host ?? ""))
    return `host must have 1 to ${hostChars} characters`;
  return (
    rangeFault("port", probe.port ?? 1, 1, 65_535) ??
    rangeFault("intervalMs", probe.intervalMs, checkIntervalMsMin, checkIntervalMsMax) ??
    rangeFault("timeoutMs", probe.timeoutMs, 1, checkTimeoutMsMax) ??
    rangeFault("successesBeforePassing", probe.successesBeforePassing, 1, checkThresholdMax) ??
    rangeFault("failuresBeforeCritical", probe.failuresBeforeCritical, 1, checkThresholdMax) ??
    rangeFault("failuresBeforeWarning", probe.failuresBeforeWarning, 1, probe.failuresBeforeCritical) ??
    (probe.kind === "http" ? requestFault(probe) : null)
  );
}

/** RFC 9110, section 5.6.2. */
const token = /^[\w!#$%&'*+.^`|~-]+$/;

/** Nothing in a check may end a line of the request, or it could smuggle in a second request. */
function requestFault({ path, method, headers }: HttpCheck): string | null {
  if (!/^\/[!-~]*$/.test(path)) return "path must begin with a slash, and be percent-encoded";
  if (!token.test(method) || method.toUpperCase() === "CONNECT") return "method is not valid";
  for (const [name, value] of headers) {
    if (!token.test(name)) return `${JSON.stringify(name.slice(0, 64))} is not a valid header name`;
    if (/(?!\t)\p{Cc}/u.test(value)) return `the header ${name.slice(0, 64)} has a control character`;
  }
  return null;
}

function rangeFault(name: string, value: number, min: number, max: number): string | null {
  return isWhole(value, min, max) ? null : `${name} must be a whole number from ${min} to ${max}`;
}
