// The consumer groups, with their lag and owners. A search calls every compacted topic, so it runs
// only on request.

import { askGroups } from './api.js';
import { badge, commandOn, empty, fill, heading, make, part, partitionLink, table } from './dom.js';
import { UNKNOWN, clock, duration, ranges, whole } from './format.js';

/** @import { Answer, GroupLag, Groups, PartitionLag } from './api.js' */
/** @import { Child, Tone } from './dom.js' */

/** @type {[string, Tone][]} The worst first. */
const LAG_STATES = [
  ['blocked', 'bad'], ['gone', 'bad'], ['uncovered', 'bad'], ['unknown', 'warn'],
  ['behind', 'info'], ['current', 'good'],
];
const COMMANDS_MAX = 3;

/** @type {Answer<Groups> | undefined} */
let found;
let foundAt = 0;
let searching = false;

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

/** @type {(partition: PartitionLag) => number} -1 if no record is known to wait. */
const waitMsOf = ({ unreadOffset, ageMs }) => (unreadOffset ? Number(ageMs) : -1);

/**
 * Busy partitions are behind too, so only the age of its unread record shows a stuck one.
 * @type {(lag: GroupLag) => PartitionLag}
 */
const oldestOf = ({ partitions }) =>
  partitions.reduce((a, b) => (waitMsOf(b) > waitMsOf(a) ? b : a));

/** @type {(lag: GroupLag) => Child[]} */
function rowOf(lag) {
  const oldest = oldestOf(lag);
  const unread = waitMsOf(oldest) < 0 ? UNKNOWN : make('div', {},
    partitionLink(`${lag.topic}:${oldest.partition}`), ' ',
    make('span.route', {}, `at ${whole(oldest.unreadOffset)},`), ' ',
    make('span.route', {}, `${duration(waitMsOf(oldest) / 1000)} old`));
  return [make('bdi.name', {}, lag.group), make('bdi.name', {}, lag.topic), statesOf(lag),
    behindOf(lag), unread, ownersOf(lag)];
}

/** @type {(groups: GroupLag[]) => Child[]} A command for each group that is not current. */
function commandsOf(groups) {
  return groups.filter(({ partitions }) => partitions.some(({ state }) => state !== 'current'))
    .sort((a, b) => waitMsOf(oldestOf(b)) - waitMsOf(oldestOf(a))).slice(0, COMMANDS_MAX)
    .map(({ topic, group }) => commandOn('lag', topic, ` --group=${group}`));
}

/** @type {(groups: Groups) => Child[]} */
function bodyOf({ groups, unsearched }) {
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

export function showGroups() {
  const button = make('button', { 'id': 'find-groups', 'type': 'button', 'aria-busy': searching },
    searching ? 'Searching…' : found ? 'Search again' : 'Find groups');
  fill(part('#groups'),
    heading('Consumer groups', button, found && make('span.hint', {}, `as of ${clock(foundAt)}`)),
    found && (found.value ? bodyOf(found.value) : empty(found.error ?? '')));
}

export async function findGroups() {
  if (searching) return;
  searching = true;
  showGroups();
  found = await askGroups();
  foundAt = Date.now();
  searching = false;
  showGroups();
}
