/**
 * Finds out which files a LevelDB has lost. It does not notice that while it is open. Without its log file or
 * `CURRENT` it even opens again without an error, and has an older state or none.
 */

/** Stands for the log file, whose number only LevelDB knows. */
const logFile = "*.log";

/** The files that every LevelDB needs, and that are not among `names`. */
export function missingAmong(names: readonly string[]): readonly string[] {
  return [
    ...(names.some((name) => /^\d+\.log$/.test(name)) ? [] : [logFile]),
    ...(names.includes("CURRENT") ? [] : ["CURRENT"]),
    ...(names.some((name) => /^MANIFEST-\d+$/.test(name)) ? [] : ["MANIFEST-*"]),
  ];
}
