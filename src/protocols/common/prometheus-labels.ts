/** The names of Prometheus' labels have letters, digits and underscores only. */
export function labelName(key: string): string {
  return key.replaceAll(/[^A-Za-z0-9_]/g, "_");
}
