/** Modules that are loaded by the first request that needs them. */

/** Keeps the result of `load`. An `import()` of a module that is loaded already costs a tenth of a request. */
export function onDemand<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loaded: Promise<Module> | undefined;
  return () => (loaded ??= load());
}
