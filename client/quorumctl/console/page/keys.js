// The topics whose keys are nearest to a limit.

import { empty, fill, heading, make, part, table } from './dom.js';
import { storedSize, whole } from './format.js';

/** @import { KeyUsage, Limit } from './api.js' */

const ROWS_MAX = 10;
const LIMIT_NEAR = 0.8;

/** @type {(limit: Limit) => Element} */
export const limitCell = ({ ratio, text }) =>
  make(ratio > LIMIT_NEAR ? `bdi.marked.${ratio >= 1 ? 'bad' : 'warn'}` : 'bdi', {}, text);

/** @param {KeyUsage} usage */
function rowOf(usage) {
  const { topic, keyCount, sizeBytes, leaseCount, watcherCount, nearestLimit, tenantLimit } = usage;
  return [make('bdi.name', {}, topic), whole(keyCount), storedSize(sizeBytes), whole(leaseCount),
    whole(watcherCount),
    limitCell(tenantLimit && tenantLimit.ratio > nearestLimit.ratio ? tenantLimit : nearestLimit)];
}

/** @param {KeyUsage[]} topics */
export function showKeys(topics) {
  // The order of the limits changes from poll to poll.
  const rows = topics.slice(0, ROWS_MAX).sort((a, b) => a.topic.localeCompare(b.topic)).map(rowOf);
  fill(part('#key-usage'), rows.length > 0 && [
    heading('Keys', make('span.hint', {}, 'of loaded partitions')),
    table(['Topic', '#Keys', '#Memory', '#Leases', '#Watchers', 'Nearest limit'], rows),
    topics.length > rows.length && empty(`and ${whole(topics.length - rows.length)} more`),
  ]);
}
