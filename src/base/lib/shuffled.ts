/** A random order that costs only as many draws as are read (Fisher and Yates). */

export function* shuffled<T>(items: Iterable<T>, random: () => number): Generator<T, void> {
  const left = [...items];
  while (left.length > 0) {
    const at = Math.floor(random() * left.length);
    yield left[at]!;
    left[at] = left.at(-1)!;
    left.pop();
  }
}
