// The nodes and partitions whose replicas move, with the reasons.

import { empty, fill, heading, make, part, partitionLink, table } from './dom.js';
import { counted, whole } from './format.js';

/** @import { ClusterNode, State } from './api.js' */

/** @param {ClusterNode} node */
function drainOf(node) {
  if (node.drained) return `Node ${node.nodeId} is drained and may stop.`;
  const left = `${counted(node.replicaCount ?? 0, 'replica')} left`;
  const held = node.holdReason && `; ${node.holdReason}`;
  return `Node ${node.nodeId} is ${node.draining ? 'draining' : 'silent'}: ${left}${held}.`;
}

/** @param {State} state */
export function showMoves({ cluster, moves, moveCount, topics }) {
  const drains = cluster.nodes.filter((node) => node.draining || node.holdReason);
  const rows = moves.map((move) => [
    partitionLink(move.partition),
    make('span.route', {}, move.route.replace('->', '→')),
    make('span', {}, move.reason, move.wait && make('span.hint', {}, ` · ${move.wait}`)),
  ]);
  fill(part('#moves'),
    heading('Reassignments',
      moveCount > 0 && make('span.hint', {}, counted(moveCount, 'partition'))),
    drains.map((node) => make('p', {}, drainOf(node))),
    rows.length > 0 && table(['Partition', 'Voters', 'Reason'], rows),
    moveCount > rows.length && empty(`and ${whole(moveCount - rows.length)} more`),
    moveCount === 0 && empty(topics ? 'None in progress.' : 'The partitions could not be read.'));
}
