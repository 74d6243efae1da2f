// One card for each node.

import { badge, fact, fill, make, nodeDot, part } from './dom.js';
import { UNKNOWN, bytes, duration, whole } from './format.js';
import { percentile } from './history.js';
import { toneOf } from './problems.js';

/** @import { ClusterNode, Disk, Finding, Report, State } from './api.js' */

/** @type {(node: ClusterNode, report?: Report) => Element} */
function stateOf(node, report) {
  if (node.drained) return badge('plain', 'drained');
  if (node.live === false) return badge('bad', report ? 'isolated' : 'silent');
  if (!report) return badge('warn', 'no report');
  if (report.notReadyReasons.length > 0) return badge('warn', 'not ready');
  return node.draining ? badge('info', 'draining') : badge('good', 'ready');
}

/** @param {Disk} [disk] */
function diskOf(disk) {
  const size = Number(disk?.sizeBytes);
  const free = Number(disk?.freeBytes);
  const known = size > 0 && free >= 0;
  const [tone, words] = { ROOM_NONE: ['bad', 'Disk full'], ROOM_LOW: ['warn', 'Disk low'] }[
    disk?.room ?? ''] ?? ['', 'Disk'];
  return make(`div.disk.${tone}`, {},
    make('p', {}, make('span', {}, words),
      make('span', {}, known ? `${bytes(free)} free of ${bytes(size)}` : UNKNOWN)),
    make('div.bar', {}, known && make('div', { style: `width: ${100 - (100 * free) / size}%` })));
}

/** @param {Report} report */
function linksOf({ peers }) {
  const cut = peers.filter((peer) => peer.reached === false).map((peer) => peer.nodeId);
  if (cut.length === 0) return fact('Peers', peers.length > 0 ? 'all reachable' : UNKNOWN);
  return fact('Cannot reach', make('span.marked.bad', {}, `node ${cut.join(', ')}`));
}

/** @param {Report} report */
function certificateOf({ certificates, time }) {
  const end = Math.min(...certificates.map((certificate) => Date.parse(certificate.expireTime)));
  const left = (end - Date.parse(time)) / 1000;
  return left > 0 ? `${duration(left)} left` : 'expired';
}

/** @type {(report: Report, findings: Finding[]) => Element[]} The findings are about this node. */
function factsOf(report, findings) {
  /** @type {(check: string, text: string) => Element} */
  const marked = (check, text) => {
    const finding = findings.find((other) => other.check === check);
    return make(finding ? `span.marked.${toneOf(finding)}` : 'span', {}, text);
  };
  const syncs = report.disk?.recentSyncTimes;
  // The check of the syncs judges the same share.
  const sync = syncs && percentile(syncs.boundSeconds, syncs.counts.map(Number), 0.75);
  return [
    fact('fsync latency', marked('syncs', sync === undefined ? UNKNOWN : duration(sync))),
    linksOf(report),
    fact('Certificate',
      marked('certificates', report.certificates.length > 0 ? certificateOf(report) : 'no TLS')),
  ];
}

/** @param {string[]} reasons */
function reasonsOf(reasons) {
  return reasons.length > 0 && make('details', {}, make('summary', {}, 'Why it is not ready'),
    reasons.map((reason) => make('p.hint', {}, reason)));
}

/** @type {(node: ClusterNode, state: State, stale: boolean) => Element} */
function cardOf(node, state, stale) {
  const { report, error } = stale ? { error: 'There is no current report.' }
    : state.nodes.find((other) => other.nodeId === node.nodeId) ?? {};
  const findings = state.findings.filter(({ nodeIds }) => nodeIds.includes(node.nodeId));
  const tone = findings.length > 0 ? toneOf(findings[0]) : '';
  const rack = node.rack && `rack ${node.rack}`;
  const { address } = node.endpoints.find(({ listener }) => listener !== 'peer') ?? {};
  return make(`article.card.${tone}`, { 'data-node': node.nodeId },
    make('div.heading', {},
      make('h2', {}, nodeDot(node.nodeId), `Node ${node.nodeId}`),
      node.nodeId === state.cluster.controllerId && !stale && (report || node.live) &&
        badge('plain', 'controller'),
      stale ? badge('plain', 'unknown') : stateOf(node, report)),
    make('p.hint', {}, [rack, address, node.softwareVersion].filter(Boolean).join(' · ')),
    report
      ? [diskOf(report.disk), make('dl', {},
        fact('Leads', `${whole(report.leadingReplicaCount)} of ${whole(node.replicaCount)}`),
        factsOf(report, findings))]
      : make('p.empty', {}, error),
    report && reasonsOf(report.notReadyReasons));
}

/** @type {(state: State, stale: boolean) => void} */
export function showNodes(state, stale) {
  fill(part('#nodes'), state.cluster.nodes.map((node) => cardOf(node, state, stale)));
}
