// The largest topics among those that match the map's filter.

import { empty, fill, heading, make, part, table } from './dom.js';
import { storedSize, whole } from './format.js';

/** @import { Topic } from './api.js' */

const ROWS_MAX = 10;

/** @param {Topic[]} topics Without any, it is hidden, and the map's legend says why. */
export function showSizes(topics) {
  const rows = [...topics].sort((a, b) => Number(b.sizeBytes ?? -1) - Number(a.sizeBytes ?? -1))
    .slice(0, ROWS_MAX).map((topic) => [make('bdi.name', {}, topic.name),
      whole(topic.states.length), storedSize(topic.sizeBytes, topic.sizeEstimated)]);
  fill(part('#sizes'), rows.length > 0 && [
    heading('Topic sizes', make('span.hint', {}, 'per replica')),
    table(['Topic', '#Partitions', '#Size'], rows),
    topics.length > rows.length && empty(`and ${whole(topics.length - rows.length)} more`),
  ]);
}
