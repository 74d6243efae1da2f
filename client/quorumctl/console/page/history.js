// Turns the counters of the nodes into rates and percentiles over time. Only the page keeps them.

/** @import { Histogram, Report, State } from './api.js' */

/**
 * @typedef {object} Sample The time between two looks. A figure is absent if nothing was measured.
 * @property {number} time
 * @property {number} [records] Each second, on the nodes that have reported both times.
 * @property {number} [bytes]
 * @property {number} [median] Of an append, in seconds.
 * @property {number} [slowest] The 99th percentile.
 * @property {Map<number, number>} syncs The 99th percentile, by node.
 */

export const HISTORY_MS = 300_000;
// A longer time between two looks, as after a pause, is a gap in the charts.
export const GAP_MS = 20_000;

/**
 * Interpolates inside the bucket, as Prometheus does.
 * @param {number[]} bounds
 * @param {number[]} counts
 * @param {number} share
 */
export function percentile(bounds, counts, share) {
  let rest = share * counts.reduce((sum, count) => sum + count, 0);
  if (!(rest > 0)) return undefined;
  for (const [i, upper] of bounds.entries()) {
    const lower = bounds[i - 1] ?? 0;
    if (rest <= counts[i]) return lower + ((upper - lower) * rest) / counts[i];
    rest -= counts[i];
  }
  return bounds.at(-1);
}

/** @type {(before?: string, after?: string) => number} */
const rise = (before = '0', after = '0') => Math.max(0, Number(BigInt(after) - BigInt(before)));

/** @type {(before?: Histogram, after?: Histogram) => number[]} */
const rises = (before, after) =>
  after?.counts.map((count, i) => rise(before?.counts[i], count)) ?? [];

/** @type {(time: number, pairs: [number, Report, Report][]) => Sample} */
function sampleOf(time, pairs) {
  /** @type {Sample} */
  const sample = { time, syncs: new Map() };
  /** @type {number[]} */
  const appends = [];
  for (const [id, before, after] of pairs) {
    const seconds = (Date.parse(after.time) - Date.parse(before.time)) / 1000;
    if (!(seconds > 0)) continue;
    const records = rise(before.appendedRecordCount, after.appendedRecordCount);
    sample.records = (sample.records ?? 0) + records / seconds;
    sample.bytes = (sample.bytes ?? 0) + rise(before.appendedBytes, after.appendedBytes) / seconds;
    rises(before.appendTimes, after.appendTimes).forEach((count, i) => {
      appends[i] = (appends[i] ?? 0) + count;
    });
    const syncs = after.disk?.syncTimes;
    const sync = percentile(syncs?.boundSeconds ?? [], rises(before.disk?.syncTimes, syncs), 0.99);
    if (sync !== undefined) sample.syncs.set(id, sync);
  }
  const bounds = pairs[0]?.[2].appendTimes?.boundSeconds ?? [];
  sample.median = percentile(bounds, appends, 0.5);
  sample.slowest = percentile(bounds, appends, 0.99);
  return sample;
}

export class History {
  /** @type {Sample[]} */
  samples = [];
  /** @type {Map<number, Report | undefined>} */
  #reports = new Map();
  #time = 0;

  /** @type {(time: number, nodes: State['nodes']) => void} */
  add(time, nodes) {
    /** @type {[number, Report, Report][]} */
    const pairs = [];
    for (const { nodeId, report } of time - this.#time > GAP_MS ? [] : nodes) {
      const before = this.#reports.get(nodeId);
      // The counters of a node begin again with each start.
      if (report && before?.startTime === report.startTime) pairs.push([nodeId, before, report]);
    }
    this.samples = this.samples.filter((sample) => sample.time > time - HISTORY_MS);
    this.samples.push(sampleOf(time, pairs));
    this.#reports = new Map(nodes.map((node) => [node.nodeId, node.report]));
    this.#time = time;
  }
}
