/** Says that the page shows old data, wherever it is scrolled to, and in every dialog. */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { Mark } from "./marks.tsx";

/** What `oldDataInWords` says of the page. */
export const OldDataContext = createContext<string | null>(null);

export function OldData() {
  const words = useContext(OldDataContext);
  return (
    <div class="old-data" aria-live="polite">
      {words !== null && (
        <p>
          <Mark sign="gone" /> {words}
        </p>
      )}
    </div>
  );
}
