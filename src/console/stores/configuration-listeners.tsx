/** How many listeners have a configuration's version, and which do not. */

import { listenersInWords, listenerVersionInWords, type ListenerList } from "../../api/configurations.ts";
import { useList } from "../use-response.ts";

/** Reports of listeners change no revision, and each request goes to every member. */
const askEveryMs = 2_000;
const shownMax = 20;

/** `path` has a query. `md5` is that of the version in the dialog. */
export function ConfigurationListeners({ path, md5 }: { readonly path: string; readonly md5: string }) {
  const { response: list, error } = useList<ListenerList>(`${path}&limit=${shownMax}`, askEveryMs);
  if (error !== null) return <p class="listeners">The listeners are not known. {error.message}</p>;
  if (list === null) return <p class="listeners quiet">Asking for the listeners…</p>;
  const late = list.listeners.filter(({ back }) => back !== 0);
  const more = list.total - list.current - late.length;
  return (
    <section class="listeners" aria-label="Listeners">
      <p class={list.allCurrent === true ? "quiet" : undefined}>
        {listenersInWords(list, list.md5 === md5 ? "this version" : "the version that has replaced this one")}
      </p>
      {late.length > 0 && (
        <table class="list">
          <thead>
            <tr>
              <th>Listener</th>
              <th>Version</th>
              <th>Program</th>
              <th>Token</th>
              <th>Member</th>
            </tr>
          </thead>
          <tbody>
            {late.map((listener, i) => (
              <tr key={i}>
                <td>{listener.address}</td>
                <td>{listenerVersionInWords(listener)}</td>
                <td>{listener.application ?? listener.client}</td>
                <td>{listener.token}</td>
                <td>{listener.member}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {more > 0 && <p class="quiet">And {more} more. The command line lists them all.</p>}
    </section>
  );
}
