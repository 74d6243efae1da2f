// The findings of the checks, each with the command that helps.

import { badge, command, fill, make, part, partitionLink } from './dom.js';

/** @import { Finding, State } from './api.js' */
/** @import { Child, Tone } from './dom.js' */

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

/** @type {(state: State, stale: boolean) => Child[] | false} Problems speak for themselves. */
function verdictOf({ verdict, findings, inspection }, stale) {
  if (stale) return [badge('plain', 'unknown'), 'The checks have no current result.'];
  if (verdict !== 'healthy') return false;
  if (!inspection) return [badge('plain', 'unknown'), 'Tenants and groups are not checked yet.'];
  return [badge('good', 'healthy'),
    findings.length > 0 ? 'No check fails, but read the notes.' : 'All checks pass.'];
}

/** @type {(state: State, stale: boolean) => void} */
export function showProblems(state, stale) {
  const verdict = verdictOf(state, stale);
  fill(part('#problems'), verdict && make('p.card.verdict', {}, verdict),
    state.findings.length > 0 && make('ul.card', {}, state.findings.map(rowOf)));
}
