// The topics whose keys are nearest to a limit.

import { empty, fill, heading, make, part, table } from './dom.js';
import { storedSize, whole } from './format.js';

/** @import { KeyUsage } from './api.js' */

const ROWS_MAX = 10;
const LIMIT_NEAR = 0.8;

/** @param {KeyUsage} usage */
function rowOf({ topic, keyCount, sizeBytes, leaseCount, watcherCount, nearestLimit }) {
  return [make('bdi.name', {}, topic), whole(keyCount), storedSize(sizeBytes), whole(leaseCount),
    whole(watcherCount),
    make(nearestLimit.ratio > LIMIT_NEAR ? 'bdi.marked.warn' : 'bdi', {}, nearestLimit.text)];
}

/** @param {KeyUsage[]} topics */
export function showKeys(topics) {
  const rows = topics.slice(0, ROWS_MAX).map(rowOf);
  fill(part('#key-usage'), rows.length > 0 && [
    heading('Keys', make('span.hint', {}, 'of loaded partitions')),
    table(['Topic', '#Keys', '#Memory', '#Leases', '#Watchers', 'Nearest limit'], rows),
    topics.length > rows.length && empty(`and ${whole(topics.length - rows.length)} more`),
  ]);
}
