const shownMax = 10;

/** The first names of a list that may be long. Empty without names. */
export function SomeNames({ title, names }: { readonly title: string; readonly names: readonly string[] }) {
  if (names.length === 0) return null;
  return (
    <div class="field" role="group" aria-label={title}>
      {title}
      <ul class="plain names mono">
        {names.slice(0, shownMax).map((name) => (
          <li key={name}>{name}</li>
        ))}
      </ul>
      {names.length > shownMax && <p class="quiet">And {names.length - shownMax} more.</p>}
    </div>
  );
}
