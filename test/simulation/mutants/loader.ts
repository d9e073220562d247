/**
 * Load this first, with `node --import`. The file of the mutant in PLANTED_MUTANT is then loaded with the bug
 * in it. The file on disk does not change.
 */

import { registerHooks } from "node:module";
import { plant } from "./plant.ts";
import { mutants } from "./mutants.ts";
import { sessionsGoOn } from "../../real-clusters/restores/worst-day/bugs.ts";

const name = process.env["PLANTED_MUTANT"];
const mutant = [...mutants, sessionsGoOn].find((each) => each.name === name);
if (mutant === undefined) throw new Error(`there is no mutant "${name}"`);
const url = new URL(`../../../src/${mutant.file}`, import.meta.url).href;

registerHooks({
  load: (loaded, context, nextLoad) => {
    const result = nextLoad(loaded, context);
    if (loaded !== url) return result;
    const { source } = result;
    const text = typeof source === "string" ? source : Buffer.from(source as Uint8Array).toString();
    return { ...result, source: plant(text, mutant) };
  },
});
