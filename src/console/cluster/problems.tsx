/** What is wrong and what to do, in the words of `rollcall doctor`. */

import { helpAddress, worstFirst, type Verdict } from "../../api/diagnosis/verdict.ts";
import { Mark } from "../components/marks.tsx";

export function Problems({ problems }: { readonly problems: readonly Verdict[] }) {
  return (
    <>
      {worstFirst(problems).map(({ code, severity, problem, advice }) => (
        <div class={`problem ${severity}`} key={problem}>
          <Mark sign={severity === "critical" ? "gone" : "suspect"} />
          <div>
            <p>
              {severity === "critical" && <strong>Critical: </strong>}
              {problem}
            </p>
            <p class="quiet">{advice}</p>
            <a href={helpAddress(code)}>More in the manual</a>
          </div>
        </div>
      ))}
    </>
  );
}
