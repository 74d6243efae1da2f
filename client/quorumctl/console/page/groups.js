// The consumer groups, with their lag and owners. A search calls every compacted topic, so it runs
// only on request.

import { askGroups } from './api.js';
import { badge, empty, fill, heading, make, part, partitionLink, table } from './dom.js';
import { UNKNOWN, clock, duration, ranges, whole } from './format.js';

/** @import { Answer, GroupLag, Groups, PartitionLag } from './api.js' */
/** @import { Child, Tone } from './dom.js' */

/** @type {[string, Tone][]} The worst first. */
const LAG_STATES = [
  ['blocked', 'bad'], ['gone', 'bad'], ['uncovered', 'bad'], ['unknown', 'warn'],
  ['behind', 'info'], ['current', 'good'],
];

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

/** @type {(lag: GroupLag) => Child[]} */
function rowOf(lag) {
  const measured = lag.partitions.filter(({ behind }) => behind !== undefined);
  const behind = measured.reduce((sum, one) => sum + BigInt(one.behind ?? 0), 0n);
  const ageMs = Math.max(0, ...measured.map((one) => Number(one.ageMs)));
  return [make('bdi.name', {}, lag.group), make('bdi.name', {}, lag.topic), statesOf(lag),
    measured.length > 0 ? whole(behind) : UNKNOWN, behind > 0n ? duration(ageMs / 1000) : UNKNOWN,
    ownersOf(lag)];
}

/** @type {(groups: Groups) => Child[]} */
function bodyOf({ groups, unsearched }) {
  return [
    groups.length > 0
      ? table(['Group', 'Topic', 'State', '#Behind', '#Age', 'Owners'], groups.map(rowOf))
      : empty('No topic that you may read holds a position.'),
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
