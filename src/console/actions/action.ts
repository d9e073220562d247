/**
 * What an action of an operator is. Everything shown before the click is made from the requests that the click sends.
 * A page makes its actions anew whenever it is drawn, so they follow the registry while their dialog is open.
 */

import type { InstanceJson, Json } from "../../api/types.ts";
import type { AccessRight } from "../../base/lib/access-token.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { shellWord } from "../../base/lib/written-names.ts";

/** The browser tests have a case for each. */
export type ActionKind =
  | "drain"
  | "wait"
  | "undrain"
  | "takeOut"
  | "changeWeight"
  | "endOverride"
  | "deregister"
  | "release"
  | "split"
  | "endSplit"
  | "transfer";

export interface Input {
  readonly reason: string;
  /** Milliseconds; null: until somebody ends it. */
  readonly forMs: number | null;
  readonly weight: number;
  /** The percentage of the calls for each version; null where none is given. */
  readonly shares: Readonly<Record<string, number | null>>;
}

export interface ApiRequest {
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly body?: Readonly<Record<string, unknown>>;
  /** Only for a drain and its wait: the service whose consumers it waits for. */
  readonly drains?: string;
  /** Only for a request on one instance: what it means if that is no longer registered. */
  readonly ifGone?: { readonly isDone: boolean; readonly text: string };
}

export interface Action {
  readonly kind: ActionKind;
  readonly title: string;
  /** Whether it would change something now. An open dialog keeps the choices that it began with. */
  readonly isOffered: boolean;
  /** What will happen, in a sentence or two. */
  readonly meaning: string;
  readonly fields: readonly (keyof Input)[];
  /** What the fields begin with. */
  readonly initial?: Partial<Input>;
  /** Whether the override keeps its end while `forMs` is null. */
  readonly keepsEnd?: boolean;
  readonly right: AccessRight;
  /** Only for an action on many instances. The dialog names them. */
  readonly instances?: readonly InstanceJson[];
  /** The instances that get no calls afterwards. */
  readonly takesOut?: readonly InstanceJson[];
  /** What it would end or replace, in words, by the name of its owner. If that changes, the user must confirm again. */
  readonly replaces?: ReadonlyMap<string, string>;
  /** Whether the result is there already, for example because only the response was lost. */
  readonly isInEffect?: (input: Input) => boolean;
  /** One request for each instance that it changes. */
  readonly calls: (input: Input) => readonly ApiRequest[];
  /** The arguments of `rollcall`. */
  readonly command: (input: Input) => readonly string[];
  /** Why the input must not be sent; null if it may. */
  readonly fault?: (input: Input) => string | null;
  /** A sentence for each thing that the action has not achieved. Asked when the page has seen the changes, and later without responses. */
  readonly shortfalls?: (responses: readonly ApiResponse[]) => readonly string[];
}

export type ApiResponse = Partial<Json<"drained"> & Json<"changedInstance"> & Json<"released">>;

export function asCurl({ method, path, body }: ApiRequest, origin: string, hasToken: boolean): string {
  const parts = [
    `curl -X ${method} ${shellWord(origin + path)}`,
    ...(hasToken ? [`-H "Authorization: Bearer $ROLLCALL_TOKEN"`] : []),
    ...(body === undefined ? [] : [`-d ${shellWord(JSON.stringify(body))}`]),
  ];
  return parts.join(" \\\n  ");
}

export function asCommand(words: readonly string[], origin: string): string {
  return [rollcall, ...words, "--server", origin].map(shellWord).join(" ");
}
