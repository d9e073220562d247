/** Paths with a slash too many, as a client makes them when it joins `app/` and `/db`. */

export function withSingleSlashes(path: string): string {
  return path.replaceAll(/\/{2,}/g, "/");
}

/** The same for a name that follows a slash in a path. */
export function nameWithSingleSlashes(name: string): string {
  return withSingleSlashes(`/${name}`).slice(1);
}

/** Whether `nameWithSingleSlashes` would change this name. */
export function hasDoubledSlash(name: string): boolean {
  return name.startsWith("/") || name.includes("//");
}

/** The rest of `path` as it was written. `prefix` is its beginning with single slashes, and ends with one. */
export function restAfter(prefix: string, path: string): string {
  const segments = prefix.split("/").length - 2;
  return path.replace(new RegExp(`^(?:/+[^/]+){${segments}}/`), "");
}
