// The consumer groups, with their lag and owners.

import { badge, commandOn, empty, fill, heading, make, part, partitionLink, table } from './dom.js';
import { UNKNOWN, clock, duration, ranges, whole } from './format.js';

/** @import { GroupLag, Inspection, PartitionLag, Topic } from './api.js' */
/** @import { Child, Tone } from './dom.js' */

/** @type {[string, Tone][]} The worst first. */
const LAG_STATES = [
  ['blocked', 'bad'], ['gone', 'bad'], ['uncovered', 'bad'], ['stuck', 'bad'], ['unowned', 'warn'],
  ['unknown', 'plain'], ['behind', 'info'], ['current', 'good'],
];
const UNREAD_LINES_MAX = 5;
const COMMANDS_MAX = 3;

/** @type {(partitions: PartitionLag[]) => string} */
const indexesOf = (partitions) => ranges(partitions.map(({ partition }) => partition));

/** @type {(lag: GroupLag) => Child} A line for each state, unless all partitions are current. */
function statesOf({ partitions }) {
  const lines = LAG_STATES.flatMap(([state, tone]) => {
    const own = partitions.filter((one) => one.state === state);
    const all = own.length === partitions.length;
    if (own.length === 0 || (state === 'current' && !all)) return [];
    return make('div', { title: own[0].reason }, badge(tone, state), !all && ` ${indexesOf(own)}`);
  });
  return make('div', {}, lines);
}

/** @type {(lag: GroupLag) => Child} */
function ownersOf({ partitions, ownersKnown }) {
  if (!ownersKnown) return UNKNOWN;
  const names = new Set(partitions.flatMap(({ owner }) => owner ?? []));
  if (names.size === 0) return 'none';
  return make('div', {}, [...names].map((name) => make('div', {}, make('bdi.name', {}, name),
    ` ${indexesOf(partitions.filter(({ owner }) => owner === name))}`)));
}

/** @type {(lag: GroupLag) => Child} A sum that lacks a partition is marked as a lower bound. */
function behindOf({ partitions }) {
  const measured = partitions.filter(({ behind }) => behind !== undefined);
  if (measured.length === 0) return UNKNOWN;
  const sum = whole(measured.reduce((total, one) => total + BigInt(one.behind ?? 0), 0n));
  return measured.length < partitions.length ? `≥ ${sum}` : sum;
}

/**
 * The partitions without progress, or else the one whose record has waited longest.
 * @type {(lag: GroupLag) => PartitionLag[]} The longest wait first.
 */
function waitingOf({ partitions }) {
  const waiting = partitions.filter(({ unreadOffset }) => unreadOffset !== undefined)
    .sort((a, b) => Number(b.ageMs) - Number(a.ageMs));
  const stalled = waiting.filter(({ state }) => state !== 'behind');
  return stalled.length > 0 ? stalled : waiting.slice(0, 1);
}

/** @type {(lag: GroupLag) => Child} */
function unreadOf(lag) {
  const waiting = waitingOf(lag);
  if (waiting.length === 0) return UNKNOWN;
  const lines = waiting.slice(0, UNREAD_LINES_MAX).map(({ partition, unreadOffset, ageMs }) => {
    const name = `${lag.topic}:${partition}`;
    return make('div', {},
      make('a.name', { href: `#${name}@${unreadOffset}` }, `${name} at ${whole(unreadOffset)}`),
      ', ', make('span.route', {}, `${duration(Number(ageMs) / 1000)} old`));
  });
  const more = waiting.length - lines.length;
  return make('div', {}, lines, more > 0 && make('div.hint', {}, `and ${whole(more)} more`));
}

/** @type {(lag: GroupLag) => Child[]} */
const rowOf = (lag) => [make('bdi.name', {}, lag.group), make('bdi.name', {}, lag.topic),
  statesOf(lag), behindOf(lag), unreadOf(lag), ownersOf(lag)];

/** @type {(groups: GroupLag[]) => Child[]} A command for each group that is not current. */
function commandsOf(groups) {
  /** @type {(lag: GroupLag) => number} */
  const waitMsOf = (lag) => Number(waitingOf(lag)[0]?.ageMs ?? 0);
  return groups.filter(({ partitions }) => partitions.some(({ state }) => state !== 'current'))
    .sort((a, b) => waitMsOf(b) - waitMsOf(a)).slice(0, COMMANDS_MAX)
    .map(({ topic, group }) => commandOn('lag', topic, ` --group=${group}`));
}

/** @type {(groups: GroupLag[], unsearched: string[]) => Child[]} */
function bodyOf(groups, unsearched) {
  if (groups.length + unsearched.length === 0) {
    return [empty('No topic that you may read holds a position.')];
  }
  return [
    groups.length > 0 &&
      table(['Group', 'Topic', 'State', '#Behind', 'Oldest unread', 'Owners'], groups.map(rowOf)),
    ...commandsOf(groups),
    unsearched.length > 0 && make('p.notice.warn', {}, 'Groups may be missing. No answer from',
      unsearched.flatMap((topic) => [' ', partitionLink(`${topic}:0`)])),
  ];
}

/**
 * A measurement is some seconds old, so it counts only while both of its partitions have a leader.
 * @type {(lag: GroupLag, topics: Map<string, Topic>) => GroupLag}
 */
function withoutLeaderless(lag, topics) {
  /** @type {(one: PartitionLag) => boolean} */
  const holds = ({ partition }) => [lag.topic, lag.group].every(
    (name) => topics.has(name) && topics.get(name)?.leaders[partition] !== 0);
  const partitions = lag.partitions.map(
    (one) => (holds(one) ? one : { partition: one.partition, state: 'unknown' }));
  return { ...lag, partitions, ownersKnown: lag.ownersKnown && lag.partitions.every(holds) };
}

/** @type {(inspection?: Inspection, topics?: Topic[]) => void} Without topics, all is unknown. */
export function showGroups(inspection, topics = []) {
  const byName = new Map(topics.map((topic) => [topic.name, topic]));
  const groups = inspection?.groups.map((lag) => withoutLeaderless(lag, byName)) ?? [];
  fill(part('#groups'),
    heading('Consumer groups',
      inspection && make('span.hint', {}, `as of ${clock(inspection.takenMs)}`)),
    inspection ? bodyOf(groups, inspection.unsearched) : empty('They are not checked yet.'));
}
