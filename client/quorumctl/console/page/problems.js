// The findings of the checks, each with the command that helps.

import { badge, command, fill, make, part, partitionLink } from './dom.js';

/** @import { Finding } from './api.js' */
/** @import { Tone } from './dom.js' */

/** @type {Record<string, Tone>} */
const TONES = { critical: 'bad', warning: 'warn' };

/** @type {(finding: Finding) => Tone} */
export const toneOf = (finding) => TONES[finding.severity] ?? 'info';

/** @param {Finding} finding */
function rowOf(finding) {
  const summary = finding.summary.split(/([\w.-]+:\d+)/).map(
    (piece) => (finding.partitions.includes(piece) ? partitionLink(piece) : piece));
  return make(`li.${toneOf(finding)}`, { 'data-check': finding.check },
    badge(toneOf(finding), finding.severity),
    make('div', {},
      make('p.summary', {}, summary),
      make('p.advice', {}, `${finding.advice}.`)),
    make('div.help', {}, finding.command && command(finding.command),
      finding.heading && make('p.hint', {}, `troubleshooting.md: ${finding.heading}`)));
}

/** @type {(findings: Finding[], stale: boolean) => void} */
export function showProblems(findings, stale) {
  const verdict = stale
    ? [badge('plain', 'unknown'), 'The checks have no current result.']
    : [badge('good', 'healthy'), 'All checks pass.'];
  fill(part('#problems'), (stale || findings.length === 0) && make('p.card.verdict', {}, verdict),
    findings.length > 0 && make('ul.card', {}, findings.map(rowOf)));
}
