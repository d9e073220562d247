/** Turns the pages of a list that the API gives with cursors. */

import { useState } from "preact/hooks";

interface Pages {
  /** Those of the pages that were turned. The last one is for the page that is shown. */
  readonly cursors: readonly string[];
  readonly turnTo: (cursors: readonly string[]) => void;
}

/** The list begins at its first page whenever `filter` changes. */
export function usePages(filter: string): Pages {
  const [turned, setTurned] = useState({ filter, cursors: [] as readonly string[] });
  return {
    cursors: turned.filter === filter ? turned.cursors : [],
    turnTo: (cursors) => (setTurned({ filter, cursors }), scrollTo(0, 0)),
  };
}

export function Pager(props: {
  readonly pages: Pages;
  /** From the response. */
  readonly next: string | undefined;
  readonly labels: readonly [back: string, on: string];
}) {
  const {
    pages: { cursors, turnTo },
    next,
    labels: [back, on],
  } = props;
  return (
    <div class="tools">
      {cursors.length > 0 && <button onClick={() => turnTo(cursors.slice(0, -1))}>{back}</button>}
      {next !== undefined && next !== cursors.at(-1) && (
        <button onClick={() => turnTo([...cursors, next])}>{on}</button>
      )}
    </div>
  );
}
