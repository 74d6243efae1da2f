// Numbers, times and states as texts.

/** @import { Tone } from './dom.js' */

export const UNKNOWN = '–';

const WHOLE = new Intl.NumberFormat('en');
const SHORT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const ROUGH = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });

/** @type {(value: string | number | bigint | undefined) => string} Exact, also above 2^53. */
export const whole = (value) => (value === undefined ? UNKNOWN : WHOLE.format(BigInt(value)));

/** @type {(value: number) => string} */
export const short = (value) => SHORT.format(value);

/** @type {(count: number, noun: string) => string} */
export const counted = (count, noun) => `${whole(count)} ${noun}${count === 1 ? '' : 's'}`;

/** @param {number} count */
export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let unit = 0;
  for (; count >= 1000 && unit < units.length - 1; unit++) count /= 1024;
  return `${ROUGH.format(count)} ${units[unit]}`;
}

/** @type {(count?: string, estimated?: boolean) => string} Marked as in `topic list --sizes`. */
export const storedSize = (count, estimated) =>
  (count === undefined ? '?' : `${estimated ? '~' : ''}${bytes(Number(count))}`);

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 1) return `${ROUGH.format(Math.round(seconds * 1e5) / 100)} ms`;
  if (seconds < 120) return `${ROUGH.format(seconds)} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`;
  return `${whole(Math.floor(seconds / 86_400))} days`;
}

/** @type {(ms: number) => string} In the viewer's time zone. */
export const clock = (ms) => new Date(ms).toLocaleTimeString('en-GB');

/** @param {string} ms A writer may choose any 64-bit number. */
export function timestamp(ms) {
  const date = new Date(Number(ms));
  if (Number.isNaN(date.getTime())) return `${ms} ms`;
  const today = date.toDateString() === new Date().toDateString();
  const time = `${clock(date.getTime())}.${`${date.getMilliseconds()}`.padStart(3, '0')}`;
  return today ? time : `${date.toLocaleDateString('sv')} ${time}`;
}

/** @param {number[]} numbers Rising. The result is such as "0–3, 7". */
export function ranges(numbers) {
  const parts = [];
  for (let first = 0, last = 0; first < numbers.length; first = ++last) {
    while (numbers[last + 1] === numbers[last] + 1) last++;
    parts.push(first === last ? numbers[first] : `${numbers[first]}–${numbers[last]}`);
  }
  return parts.join(', ');
}

/** @type {(name: string, prefix: string) => string} "SOUNDNESS_NO_ROOM" becomes "no room". */
export const enumWords = (name, prefix) =>
  `${name}`.replace(prefix, '').replaceAll('_', ' ').toLowerCase();

/**
 * The states of a partition, the worst first. Each has a CSS variable of its name.
 * @type {Record<string, {words: string, tone: Tone}>}
 */
export const STATES = {
  'leaderless': { words: 'no leader', tone: 'bad' },
  'last-majority': { words: 'bare majority', tone: 'warn' },
  'short-of-voters': { words: 'under-replicated', tone: 'warn' },
  'restoring': { words: 'restoring', tone: 'info' },
  'alarm': { words: 'cleanup blocked', tone: 'warn' },
  'moving': { words: 'reassigning', tone: 'info' },
  'behind': { words: 'lagging', tone: 'warn' },
  'unknown': { words: 'unknown', tone: 'plain' },
  'well': { words: 'healthy', tone: 'good' },
};
