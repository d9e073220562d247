/** Says that expiry is held, why, and until when. */

import type { HoldCause } from "../../base/lib/hold-causes.ts";
import { counted, timeInWords } from "../../base/lib/in-words.ts";
import type { Json } from "../types.ts";

type Holds = Json<"holds">;
type Hold = Holds["holds"][number];

const reasons: Readonly<Record<HoldCause, string>> = {
  outage: "the cluster was down or had no leader",
  slow: "the members were too slow for renewals",
  member: "could not take renewals",
  silence: "most providers stopped renewing together",
  connections: "many connections of providers broke together",
  probes: "most health checks got no response",
};

/** Continues "because". */
export function causeInWords({ cause, member }: Hold): string {
  return cause === "member" ? `${member} ${reasons.member}` : reasons[cause];
}

export function holdsInWords({ mode, holds }: Holds): string {
  if (mode === "unavailable") return "Expiry cannot be held until every member runs this release.";
  if (mode === "off")
    return "Holds are off: trouble of the cluster or the network can remove living providers.";
  if (holds.length === 0) return "Holds are on. Nothing is held now.";
  const longest = (field: "ageMs" | "endsInMs" | "endsInMsMax"): string =>
    timeInWords(Math.max(...holds.map((hold) => hold[field])));
  const instances = holds.reduce((sum, hold) => sum + hold.instances, 0);
  const kept = instances === 0 ? "overdue leases of keys" : counted(instances, "overdue instance");
  const [end, latest] = [longest("endsInMs"), longest("endsInMsMax")];
  const later = end === latest ? "" : `, or up to ${latest} if the trouble lasts`;
  return `Expiry is held, because ${holds.map(causeInWords).join(", and ")}. The hold began ${longest("ageMs")} ago. It keeps ${kept} for another ${end}${later}.`;
}
