/** The manual as the console has it, and the addresses of its sections. */

export interface Manual {
  readonly chapters: readonly {
    readonly title: string;
    readonly pages: readonly { readonly name: string; readonly title: string }[];
  }[];
  readonly pages: readonly ManualPage[];
}

export interface ManualPage {
  /** The file's name without its extension. Empty for the index. */
  readonly name: string;
  readonly headings: readonly { readonly depth: number; readonly title: string; readonly anchor: string }[];
  readonly html: string;
}

/** The fragment that follows a member's URL. */
export function manualAddress(page = "", anchor = ""): string {
  return `#/manual/${page}/${anchor}`.replace(/\/+$/, "");
}
