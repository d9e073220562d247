/** Modules that are loaded by the first request that needs them. */

/** Keeps the result of `load`. Two `import()`s of modules that are loaded already take 7 % of a write. */
export function onDemand<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loaded: Promise<Module> | undefined;
  return () => (loaded ??= load());
}
