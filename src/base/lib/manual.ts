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

/** For the attribute `lang`. The name of a page in Chinese ends with `-zh`. */
export function languageOf(page: string): "en" | "zh-CN" {
  return page.endsWith("-zh") ? "zh-CN" : "en";
}

/** The fragment that follows a member's URL. */
export function manualAddress(page = "", anchor = ""): string {
  return `#/manual/${page}/${anchor}`.replace(/\/+$/, "");
}
