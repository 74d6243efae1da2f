// The chosen partition: its offsets, its image, and its voters with their lag.

import { badge, commandOn, empty, fact, fill, heading, make, nodeDot, part, table } from './dom.js';
import { STATES, UNKNOWN, bytes, duration, enumWords, storedSize, whole } from './format.js';

/** @import { Answer, Partition, Quorum, Replica } from './api.js' */

/** @type {Record<string, string>} */
const IMAGE_WORDS = { IMAGE_KIND_FOLD: 'compacted', IMAGE_KIND_UPLOAD: 'uploaded' };
/** @type {Record<string, string>} */
const SOUNDNESS_WORDS = { 'sound': 'healthy', 'no room': 'disk full', 'refilling': 'rebuilding' };

/** @type {(replica: Replica, quorum: Quorum) => import('./dom.js').Child[]} */
function rowOf(replica, quorum) {
  const { nodeId, logEndOffset: end, lastFetchAge: age } = replica;
  const leads = nodeId === quorum.leaderId && !quorum.stale;
  const role = quorum.observers.includes(replica) ? 'observer' : leads ? 'leader' : 'voter';
  const soundness = enumWords(replica.soundness, 'SOUNDNESS_');
  const tone = soundness === 'sound' ? 'good' : 'warn';
  // Only a leader knows how far the log goes.
  const lag = end === undefined || quorum.logEndOffset === undefined || quorum.stale
    ? undefined : BigInt(quorum.logEndOffset) - BigInt(end);
  return [
    make('span.route', {}, nodeDot(nodeId), nodeId),
    make(leads ? 'b' : 'span', {}, role),
    soundness === 'unspecified' ? UNKNOWN : badge(tone, SOUNDNESS_WORDS[soundness] ?? soundness),
    whole(end),
    whole(lag),
    leads || age === undefined ? UNKNOWN : duration(parseFloat(age)),
  ];
}

/** @param {Quorum} quorum */
function imageOf({ image }) {
  if (!image || image.kind === 'IMAGE_KIND_EMPTY') return 'none';
  const kind = IMAGE_WORDS[image.kind] ?? enumWords(image.kind, 'IMAGE_KIND_');
  return `${kind} below ${whole(image.endOffset)}, ${bytes(Number(image.size))}`;
}

/** @type {(name: string, partition: Partition) => import('./dom.js').Child[]} */
function bodyOf(name, { state, quorum }) {
  const replicas = [...quorum.currentVoters, ...quorum.observers];
  const ids = quorum.targetReplicas.map((replica) => replica.nodeId);
  const target = ids.length > 0 ? `node${ids.length > 1 ? 's' : ''} ${ids.join(', ')}` : '';
  const leaderless = state === 'leaderless';
  return [
    leaderless && make('p.notice.bad', {}, replicas.length > 0
      ? 'No leader answers. These figures are from one replica, and may be stale.'
      : `No leader answers. ${target && `Its replicas are on ${target}.`}`),
    quorum.alarm && make('p.notice.warn', {}, quorum.alarm),
    quorum.moving && make('p.notice.info', {}, `Being reassigned to ${target}`,
      quorum.moveReason && ` because ${quorum.moveReason}`,
      quorum.planWait && `: ${quorum.planWait.text}`, '.'),
    make('dl', {},
      fact('Log start', whole(quorum.logStartOffset)),
      fact('High watermark', whole(quorum.highWatermark)),
      fact('Epoch', whole(quorum.leaderEpoch)),
      fact('Log size', storedSize(quorum.logBytes, quorum.logBytesEstimated)),
      fact('Snapshot', replicas.length > 0 ? imageOf(quorum) : UNKNOWN)),
    replicas.length > 0 && table(['Node', 'Role', 'State', '#Log end', '#Lag', '#Last fetch'],
      replicas.map((replica) => rowOf(replica, quorum))),
    state !== 'well' && (replicas.length > 0
      ? commandOn('quorum describe', name, leaderless ? ' --stale-ok' : '')
      : commandOn('topic describe', name.split(':')[0])),
  ];
}

export const hidePartition = () => fill(part('#partition'));

/** In a narrow window, the partition is far below the map. */
export function revealPartition() {
  part('#partition').scrollIntoView({ block: 'nearest' });
}

/** @type {(name: string, answer?: Answer<Partition>) => void} Without an answer, it is awaited. */
export function showPartition(name, answer) {
  const state = answer?.value && STATES[answer.value.state];
  fill(part('#partition'), heading(name, state && badge(state.tone, state.words)),
    answer?.value ? bodyOf(name, answer.value) : empty(answer?.error ?? 'Loading…'));
}
