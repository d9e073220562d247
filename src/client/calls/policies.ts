/**
 * How one of several usable targets is chosen. Every policy knows weights, and a target that warms up has
 * less weight.
 */

import type { Instance } from "../types.ts";

/** A target, as policies see it. */
export interface Candidate {
  readonly instance: Instance;
  readonly url: string;
  /** Above 0. Less than the instance's weight while it warms up. */
  readonly weight: number;
  /** Requests of this client that are under way. */
  readonly pending: number;
  /** The share of its capacity that it uses, by its own report, 0 to 1. 0 when unknown. */
  readonly load: number;
  /** Recent peak of the time to a response, milliseconds. 0 when nothing is known. */
  latencyMs(now: number): number;
}

export interface PickRequest {
  /** For `hash`: requests with the same key go to the same instance, as long as it is there. */
  readonly key?: string | undefined;
}

/** A policy of your own. The candidates are never empty. */
export type PolicyFunction = (
  candidates: readonly Candidate[],
  request: PickRequest,
) => Candidate | undefined;

/**
 * - `leastLoaded` (default): the better of two random ones, by latency, requests under way and load.
 * - `roundRobin`: in turn.
 * - `random`: any.
 * - `hash`: the same `key` to the same instance. When one comes or goes, only its share of the keys moves.
 * - `leastPending`, `weighted`: older names of `leastLoaded` and `random`.
 */
export type Policy = "leastLoaded" | "roundRobin" | "random" | "hash" | "leastPending" | "weighted";

/** Candidates with the sums of their weights, so that drawing one costs the same for any number of them. */
export class Group<Of extends Candidate = Candidate> {
  readonly candidates: readonly Of[];
  readonly weight: number;
  readonly #sums: Float64Array;

  constructor(candidates: readonly Of[]) {
    this.candidates = candidates;
    this.#sums = new Float64Array(candidates.length);
    let sum = 0;
    for (const [i, { weight }] of candidates.entries()) this.#sums[i] = sum += weight;
    this.weight = sum;
  }

  /** Position of one at random, by weight. */
  draw(random: () => number): number {
    const point = random() * this.weight;
    let low = 0;
    let high = this.candidates.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#sums[middle] ?? 0) > point) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Smaller differences are noise. */
const latencyNoiseMs = 5;
/** The second choice has to be clearly better. Otherwise the quicker of two equals would get all requests. */
const clearlyBetter = 1.5;
/** One error among good responses stays below this, and two in a row exceed it. */
const errorRateNoise = 0.25;

/**
 * Two random choices: nearly as good as looking at all of them, and clients that see the same do not all run
 * to the same instance. https://www.eecs.harvard.edu/~michaelm/postscripts/handbook2001.pdf
 */
export function leastLoaded<Of extends Candidate & { readonly errorRate: number }>(
  group: Group<Of>,
  random: () => number,
  now: number,
): Of | undefined {
  const { candidates } = group;
  const first = group.draw(random);
  let second = group.draw(random);
  // With very unequal weights the heaviest would be drawn again and again.
  for (let draws = 1; second === first && draws < 4; draws += 1) second = group.draw(random);
  if (second === first) second = (first + 1) % candidates.length;
  const [one, other] = [candidates[first], candidates[second]];
  if (one === undefined || other === undefined) return one;
  // An instance that fails at once looks quick and idle.
  if (other.errorRate > one.errorRate + errorRateNoise) return one;
  const meanWeight = group.weight / candidates.length;
  const costOf = (candidate: Of): number =>
    Math.max(latencyNoiseMs, candidate.latencyMs(now)) *
    (1 + (candidate.pending * meanWeight) / candidate.weight) *
    (1 + candidate.load);
  return costOf(other) * clearlyBetter < costOf(one) ? other : one;
}

/**
 * Smooth weighted round robin, as in nginx: each gains its weight in every turn, and the one with the most
 * pays for the turn.
 */
export function roundRobin<Of extends Candidate & { credit: number }>({
  candidates,
  weight,
}: Group<Of>): Of | undefined {
  let best = candidates[0];
  for (const candidate of candidates) {
    candidate.credit += candidate.weight;
    if (best === undefined || candidate.credit > best.credit) best = candidate;
  }
  if (best !== undefined) best.credit -= weight;
  return best;
}

/**
 * Weighted rendezvous hashing: every candidate draws a number from the key and its own name, and the highest
 * wins. https://en.wikipedia.org/wiki/Rendezvous_hashing#Weighted_rendezvous_hash
 */
export function byHash<Of extends Candidate>({ candidates }: Group<Of>, key: string): Of | undefined {
  const keyHash = hash(key);
  let best: Of | undefined;
  let highest = Number.NEGATIVE_INFINITY;
  for (const candidate of candidates) {
    // Above 0 and below 1, so that its logarithm is below 0.
    const draw = (mix(keyHash ^ hash(candidate.url)) + 0.5) / 2 ** 32;
    const score = -candidate.weight / Math.log(draw);
    if (score > highest) [best, highest] = [candidate, score];
  }
  return best;
}

/** A number that depends on the key alone, at least 0 and below 1. */
export function drawOf(key: string): number {
  return mix(hash(key)) / 2 ** 32;
}

/** FNV-1a. */
function hash(text: string): number {
  let state = 0x811c9dc5;
  for (let i = 0; i < text.length; i += 1) state = Math.imul(state ^ text.charCodeAt(i), 0x01000193);
  return state >>> 0;
}

/** The finalizer of MurmurHash3: similar inputs give unlike numbers. */
function mix(number: number): number {
  let state = number;
  state = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
  state = Math.imul(state ^ (state >>> 13), 0xc2b2ae35);
  return (state ^ (state >>> 16)) >>> 0;
}
