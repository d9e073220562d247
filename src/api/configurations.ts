/** Configurations as `/v1/configurations` has them, for the server, the command line and the console. */

export interface ConfigurationName {
  readonly group: string;
  readonly dataId: string;
}

interface Published {
  readonly type: string;
  /** The name of the token; null without tokens. */
  readonly by: string | null;
  /** Milliseconds since 1970. */
  readonly modifiedAt: number;
}

interface Deletion {
  readonly by: string | null;
  readonly at: number;
}

export interface ListedConfiguration extends ConfigurationName, Published {
  readonly deleted?: Deletion | undefined;
}

export interface ConfigurationList {
  readonly configurations: readonly ListedConfiguration[];
}

export interface ConfigurationVersion extends Published {
  readonly content: string;
  readonly encryptedDataKey: string;
}

export interface Configuration extends ConfigurationVersion {
  readonly md5: string;
  /** Of its last change. Unlike `md5`, it also covers the type and the other fields. */
  readonly revision: number;
  readonly deleted?: Deletion | undefined;
  /** The newest first. */
  readonly earlier: readonly ConfigurationVersion[];
}

export interface ImportResult {
  readonly imported: readonly ConfigurationName[];
  readonly skipped: readonly ConfigurationName[];
  /** Names of files in the ZIP. */
  readonly unrecognized: readonly string[];
}

/** What an import would find. */
export interface ImportPreview {
  /** For `unchangedSince`, so that the import replaces only what this lists. */
  readonly revision: number;
  readonly missing: readonly ConfigurationName[];
  readonly equal: readonly ConfigurationName[];
  readonly different: readonly DifferentConfiguration[];
  readonly unrecognized: readonly string[];
}

export interface DifferentConfiguration extends ConfigurationName {
  /** Left out once the response is large. They are equal if only the type or another field differs. */
  readonly contents?: { readonly present: string; readonly given: string };
}

/** A gRPC connection, or an HTTP client that polls. */
export interface ConfigurationListener {
  readonly address: string;
  /** What the client calls its program and its library. */
  readonly application: string | null;
  readonly client: string | null;
  readonly token: string | null;
  readonly member: string;
  /** Of the content that it has reported. Empty if it has none. */
  readonly md5: string;
  /** How many versions it is behind. Null if its content is not in the history. */
  readonly back: number | null;
  /** Milliseconds since 1970. */
  readonly reportedAt: number;
}

export interface ListenerList {
  /** Of the present version. Empty if the configuration does not exist. */
  readonly md5: string;
  readonly total: number;
  /** How many listeners have the present version. */
  readonly current: number;
  /** Null if that is not known, because a member is silent. */
  readonly allCurrent: boolean | null;
  /** The members that did not respond, or have just restarted. */
  readonly silentMembers: readonly string[];
  /** Those without the present version come first. */
  readonly listeners: readonly ConfigurationListener[];
}

export function configurationPath({ group, dataId }: ConfigurationName): string {
  return `/v1/configurations/${encodeURIComponent(group)}/${encodeURIComponent(dataId)}`;
}

const types: readonly string[] = ["json", "xml", "yaml", "html", "properties", "toml"];

/** The type for a new configuration, by the extension of its data id. */
export function typeOfName(dataId: string): string {
  const extension = /\.(\w+)$/.exec(dataId)?.[1]?.toLowerCase().replace(/^yml$/, "yaml") ?? "";
  return types.includes(extension) ? extension : "text";
}

/** `version`: such as "this version". */
export function listenersInWords({ total, current, silentMembers }: ListenerList, version: string): string {
  const listeners = total === 1 ? "1 listener" : `${total} listeners`;
  const share = `${current} of ${listeners} ${current === 1 || total === 1 ? "has" : "have"}`;
  if (silentMembers.length === 0)
    return total === 0 ? "No client listens to this configuration." : `${share} ${version}.`;
  const others = total === 0 ? "" : ` At the other members, ${share} it.`;
  return `It is not known how many listeners have ${version}: ${silenceInWords(silentMembers)}.${others}`;
}

export function silenceInWords(members: readonly string[]): string {
  return `${members.join(", ")} did not respond, or just restarted`;
}

export function listenerVersionInWords({ md5, back }: ConfigurationListener): string {
  if (md5 === "") return "none";
  return back === null ? "unknown" : back === 0 ? "present" : `${back} back`;
}
