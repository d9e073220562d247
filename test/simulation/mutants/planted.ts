/** The environment variables for a Node process in which a bug is planted. */

const loader = new URL("loader.ts", import.meta.url).href;

export function planted(mutant: string): { readonly NODE_OPTIONS: string; readonly PLANTED_MUTANT: string } {
  return {
    NODE_OPTIONS: `--import=${loader}`,
    PLANTED_MUTANT: mutant,
  };
}
