// The members that share the partitions of the chosen topic.

import { badge, empty, fill, heading, make, part, table } from './dom.js';
import { UNKNOWN, ranges } from './format.js';

/** @import { Answer, Member, Owners } from './api.js' */

/** @param {Member} member */
function rowOf(member) {
  return [
    make('span', {}, make('bdi.name', {}, member.member), ' ',
      member.disconnected && badge('warn', 'disconnected'),
      member.leaving && badge('info', 'leaving')),
    make('bdi', {}, member.address || UNKNOWN),
    ranges(member.partitions.map((holding) => holding.partition)) || UNKNOWN,
    ranges(member.standby) || UNKNOWN,
  ];
}

/** @type {(owners: Owners) => import('./dom.js').Child[]} */
function bodyOf({ members, unowned }) {
  // The members of a consumer group own the partitions of the group's topic, not of its input.
  if (members.length === 0) {
    return [empty('No member leads this topic. Its consumers are under "Consumer groups".')];
  }
  return [
    table(['Member', 'Address', 'Owns', 'Standby for'], members.map(rowOf)),
    unowned.length > 0 && make('p.notice.warn', {}, `Unowned: ${ranges(unowned)}`),
  ];
}

export const hideOwners = () => fill(part('#owners'));

/** @type {(topic: string, group: string, answer?: Answer<Owners>) => void} */
export function showOwners(topic, group, answer) {
  const buttons = answer?.value?.groups.map((name) =>
    make('button', { 'type': 'button', 'data-group': name, 'aria-pressed': `${name === group}` },
      name));
  fill(part('#owners'), heading(`Owners of ${topic}`, buttons),
    answer?.value ? bodyOf(answer.value) : empty(answer?.error ?? 'Loading…'));
}
