/** The metadata that people are shown: without what gateways and links keep there for themselves. */

import { permanentMark } from "./permanent.ts";

export function shownMetadata(metadata: Readonly<Record<string, string>>): [key: string, value: string][] {
  return Object.entries(metadata).filter(([key]) => !key.startsWith("rollcall.") || key === permanentMark[0]);
}
