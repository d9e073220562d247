/** Reads the members' addresses, as `ROLLCALL_SERVER`, `--server` and the client's option `servers` give them. */

/**
 * `HOST:PORT` means `http://HOST:PORT`, or `https://HOST:PORT` if a CA is named. `ca`: the option or variable that names it.
 * Throws a TypeError for an entry that is no URL, for `http://` beside a CA, and if there is no entry.
 */
export function serverUrls(given: string | readonly string[], ca?: string): readonly string[] {
  const entries = (typeof given === "string" ? given.split(",") : given).map((entry) => entry.trim());
  const scheme = ca === undefined ? "http" : "https";
  const urls = entries
    .filter(Boolean)
    .map((entry) => (entry.includes("://") ? entry : `${scheme}://${entry}`));
  const wrong = urls.find((url) => !/^https?:\/\/[^/]/.test(url) || !URL.canParse(url));
  if (wrong !== undefined) throw new TypeError(`${wrong} is not a URL such as ${scheme}://HOST:7401.`);
  if (urls.length === 0)
    throw new TypeError("The list of servers is empty. Give the members' URLs, such as http://HOST:7401.");
  const plain = urls.find((url) => url.startsWith("http:"));
  if (ca !== undefined && plain !== undefined)
    throw new TypeError(
      `${ca} names a CA, but requests and tokens would go to ${plain} without TLS. Write https://, or do without ${ca}.`,
    );
  return [...new Set(urls)];
}
