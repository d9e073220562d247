/** The manual of this release. It needs neither a token nor a leader, and is loaded when it is first opened. */

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { languageOf, manualAddress, type Manual, type ManualPage as Page } from "../../base/lib/manual.ts";
import type { App } from "../app.ts";
import { findSections, sectionsOf } from "../manual/manual-search.ts";

/** Kept, so that the way back finds the page at its full height. */
let loaded: Manual | null = null;

export function ManualPage({ app }: { readonly app: App }) {
  const [hasFailed, setFailed] = useState(false);
  useEffect(() => {
    import("virtual:manual").then(
      ({ manual }) => {
        loaded = manual;
        app.draw();
      },
      () => setFailed(true),
    );
  }, []);
  if (loaded === null)
    return <p class="quiet">{hasFailed ? "The member did not send the manual. Reload this page." : ""}</p>;
  const { item, search } = app.route;
  const [name = "", anchor = ""] = item;
  const page = loaded.pages.find((one) => one.name === name);
  return (
    <div class="manual">
      <div class="contents">
        <input
          type="search"
          aria-label="Search the manual"
          placeholder="Search the manual"
          value={search}
          onInput={({ currentTarget }) => app.replaceRoute({ search: currentTarget.value })}
        />
        <Contents manual={loaded} current={name} />
      </div>
      {search.trim() !== "" ? (
        <Results manual={loaded} search={search} />
      ) : page === undefined ? (
        <h1>The manual has no page {name}</h1>
      ) : (
        <Article page={page} anchor={anchor} />
      )}
    </div>
  );
}

function Contents({ manual, current }: { readonly manual: Manual; readonly current: string }) {
  return (
    <nav aria-label="Manual">
      {manual.chapters.map(({ title, pages }) => (
        <div key={title}>
          <p>{title}</p>
          {pages.map(({ name, title }) => (
            <a
              key={name}
              href={manualAddress(name)}
              lang={languageOf(name)}
              aria-current={name === current ? "page" : undefined}
            >
              {title}
            </a>
          ))}
        </div>
      ))}
    </nav>
  );
}

function Article({ page, anchor }: { readonly page: Page; readonly anchor: string }) {
  useLayoutEffect(() => {
    // After the app has scrolled the new view to its top.
    queueMicrotask(() => document.getElementById(`manual-${anchor}`)?.scrollIntoView());
  }, [page, anchor]);
  // The markup comes from this release's own pages, never from a user.
  return <article lang={languageOf(page.name)} dangerouslySetInnerHTML={{ __html: page.html }} />;
}

function Results({ manual, search }: { readonly manual: Manual; readonly search: string }) {
  const sections = useMemo(() => manual.pages.flatMap(sectionsOf), [manual]);
  const found = findSections(sections, search);
  return (
    <article>
      <h1>{found.length === 0 ? "No section has these words" : "Sections with these words"}</h1>
      <ul class="plain results">
        {found.map(({ address, language, title, excerpt }) => (
          <li key={address} lang={language}>
            <a href={address}>{title}</a>
            <p class="quiet">{excerpt}</p>
          </li>
        ))}
      </ul>
    </article>
  );
}
