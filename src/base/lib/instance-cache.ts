/** Caches a value that is derived from an instance, for as long as that instance exists. Instances never change. */

/**
 * One WeakMap of 100,000 entries holds the event loop for 50 ms whenever it grows, and again when the garbage collector
 * marks it (`./scripts/bench wide --shape one --count 100000`). So the entries are spread over many maps, which grow at different times.
 */
const mapCount = 64;
const incarnationsInARow = 1_024;

export function cachedPerInstance<Instance extends { readonly incarnation: number }, Value extends object>(
  derive: (instance: Instance) => Value,
): (instance: Instance) => Value {
  const maps = Array.from({ length: mapCount }, () => new WeakMap<Instance, Value>());
  return (instance) => {
    const map = maps[Math.floor(instance.incarnation / incarnationsInARow) % mapCount]!;
    let value = map.get(instance);
    if (value === undefined) map.set(instance, (value = derive(instance)));
    return value;
  };
}
