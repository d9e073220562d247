/** A bug to plant: one text in one file that is replaced by another. */

export interface Mutant {
  /** Unique. */
  readonly name: string;
  /** Under `src/`. */
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
  /**
   * The unit test that finds it, where the simulator does not get into the situation or its checker has to be lenient.
   * `error` matches the message of its failure, so that a mutant which merely breaks the code does not count.
   * `only`: a pattern for the names of the tests to run.
   */
  readonly unitTest?: { readonly file: string; readonly only?: string; readonly error: RegExp };
}
