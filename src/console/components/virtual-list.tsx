/** A long list that scrolls with the page, and draws only the rows that can be seen. A row is as high as its text. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** Drawn above and below what can be seen, so that scrolling shows no gaps. Pixels. */
const beyond = 500;
/** For a row that was never drawn. Pixels. */
const guessedHeight = 56;

/** By the key of a row. They outlast their list, so that the way back finds it at the same height. */
const heights = new Map<string, number>();
const heightsMax = 50_000;

export function VirtualList<Item>(props: {
  readonly items: readonly Item[];
  readonly keyOf: (item: Item) => string;
  readonly row: (item: Item) => ComponentChildren;
  readonly label: string;
}) {
  const { items, keyOf, row, label } = props;
  const list = useRef<HTMLUListElement>(null);
  /** The pixels of the list that are drawn. */
  const [window, setWindow] = useState({ from: 0, to: innerHeight + beyond });

  const follow = (): void => {
    // In steps, so that most scroll events draw nothing.
    const top = Math.round(-(list.current?.getBoundingClientRect().top ?? 0) / 100) * 100;
    const [from, to] = [top - beyond, top + innerHeight + beyond];
    setWindow((known) => (known.from === from && known.to === to ? known : { from, to }));
  };
  // The list also moves without a scroll event, when another list above it changes.
  useLayoutEffect(follow, [items]);
  useLayoutEffect(() => {
    addEventListener("scroll", follow, { passive: true });
    addEventListener("resize", follow);
    return () => {
      removeEventListener("scroll", follow);
      removeEventListener("resize", follow);
    };
  }, []);

  const drawn: { readonly item: Item; readonly key: string; readonly index: number }[] = [];
  let [top, above, below] = [0, 0, 0];
  for (const [index, item] of items.entries()) {
    const key = keyOf(item);
    const height = heights.get(key) ?? guessedHeight;
    if (top + height <= window.from) above += height;
    else if (top >= window.to) below += height;
    else drawn.push({ item, key, index });
    top += height;
  }
  useLayoutEffect(() => {
    if (heights.size > heightsMax) heights.clear();
    for (const [i, { key }] of drawn.entries())
      heights.set(key, list.current!.children[i]!.getBoundingClientRect().height);
  });

  return (
    <ul
      class="rows"
      ref={list}
      aria-label={label}
      style={{ "--above": `${above}px`, "--below": `${below}px` }}
    >
      {drawn.map(({ item, key, index }) => (
        <li key={key} aria-setsize={items.length} aria-posinset={index + 1}>
          {row(item)}
        </li>
      ))}
    </ul>
  );
}
