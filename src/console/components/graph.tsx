/** A small graph, with a bar for each step. The latest and the largest value are there as text. */

import { useState } from "preact/hooks";

const height = 40;

export function Graph(props: {
  readonly title: string;
  /** The oldest first; null where there is no value. */
  readonly values: readonly (number | null)[];
  /** The number of steps that fit. With fewer steps, the left side stays empty. */
  readonly steps: number;
  readonly stepMs: number;
  readonly inWords: (value: number) => string;
}) {
  const { title, values, steps, stepMs, inWords } = props;
  /** How many steps back the pointer is; null while it is elsewhere. */
  const [back, setBack] = useState<number | null>(null);
  const largest = Math.max(0, ...values.map((value) => value ?? 0));
  const shown = values.at(-1 - (back ?? 0)) ?? null;
  const x = (index: number): number => steps - values.length + index + 0.5;
  const bars = values.map((value, index) =>
    value === null || value === 0
      ? ""
      : `M${x(index)},${height}V${(height * (1 - value / largest)).toFixed(1)}`,
  );
  return (
    <figure class="graph">
      <figcaption>
        {title}
        <strong>{shown === null ? "–" : inWords(shown)}</strong>
        <span class="quiet">{back === null ? `peak ${inWords(largest)}` : ageOf(back * stepMs)}</span>
      </figcaption>
      <svg
        viewBox={`0 0 ${steps} ${height}`}
        preserveAspectRatio="none"
        aria-hidden="true"
        onPointerMove={({ currentTarget, clientX }) => {
          const { right, width } = currentTarget.getBoundingClientRect();
          const steppedBack = Math.floor(((right - clientX) / width) * steps);
          setBack(Math.max(0, Math.min(values.length - 1, steppedBack)));
        }}
        onPointerLeave={() => setBack(null)}
      >
        {back !== null && <path class="cursor" d={`M${steps - back - 0.5},0V${height}`} />}
        <path class="bars" d={bars.join("")} />
      </svg>
    </figure>
  );
}

function ageOf(ms: number): string {
  return ms < 60_000 ? `${Math.round(ms / 1_000)} s ago` : `${Math.round(ms / 60_000)} min ago`;
}
