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

export function configurationPath({ group, dataId }: ConfigurationName): string {
  return `/v1/configurations/${encodeURIComponent(group)}/${encodeURIComponent(dataId)}`;
}

const types: readonly string[] = ["json", "xml", "yaml", "html", "properties", "toml"];

/** The type for a new configuration, by the extension of its data id. */
export function typeOfName(dataId: string): string {
  const extension = /\.(\w+)$/.exec(dataId)?.[1]?.toLowerCase().replace(/^yml$/, "yaml") ?? "";
  return types.includes(extension) ? extension : "text";
}
