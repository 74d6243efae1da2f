// Asks for the state and for the chosen partition, gives the answers to the parts of the page, and
// marks those that are old.

import { askOwners, askPartition, askRecords, askState } from './api.js';
import { showCharts } from './charts.js';
import { badge, command, fill, make, part, setConnection } from './dom.js';
import { clock, counted } from './format.js';
import { showGroups } from './groups.js';
import { History } from './history.js';
import { showKeys } from './keys.js';
import { drawMap, markChosen, showMap } from './map.js';
import { showMoves } from './moves.js';
import { showNodes } from './nodes.js';
import { hideOwners, showOwners } from './owners.js';
import { hidePartition, revealPartition, showPartition } from './partition.js';
import { Poller } from './poller.js';
import { showProblems } from './problems.js';
import { hideRecords, rangeOf, showRecords } from './records.js';
import { showTenants, toggleTenant } from './tenants.js';

/** @import { Answer, State } from './api.js' */

// An answer that is older counts as stale, also if no call has failed.
const FRESH_MS = 15_000;
// A call to a dead cluster fails only after several time-outs, so a late answer ends "Live".
const PROMPT_MS = 2000;

const measured = new History();
/** @type {Map<string, number>} When each part of the page got its data, by its selector. */
const shownAt = new Map();
/** @type {State | undefined} */
let state;
/** @type {Answer<State>} The last one. */
let answered = {};
// When the pending call for the state began.
let askedAt = Infinity;
/** @type {{name: string, topic: string, group: string, recordsOf: string, from?: bigint}} */
let chosen = { name: '', topic: '', group: '', recordsOf: '' };

/** @param {string} selector */
function isStale(selector) {
  if (selector === 'main' && answered.error !== undefined) return true;
  return !Poller.paused && Date.now() - (shownAt.get(selector) ?? Infinity) > FRESH_MS;
}

function ageBadge() {
  if (isStale('main')) return badge('bad', 'Stale');
  if (Poller.paused) return badge('warn', 'Paused');
  if (!state) return badge('plain', 'Loading');
  return Date.now() - askedAt > PROMPT_MS ? badge('warn', 'Waiting') : badge('good', 'Live');
}

/** @param {number} [time] Of the state that the page shows. */
function bannerOf(time) {
  const { error, denied } = answered;
  const since = time && ` This is the state of ${clock(time)}.`;
  // The console itself has failed, and its error says what to do.
  if (error && denied === undefined) return [make('p', {}, error, since)];
  const [what, advice] = denied
    ? ['The cluster denies you.', 'Get valid credentials with the observe role, and then reload.']
    : ['The cluster does not answer.', 'Check that the nodes run, and that you can reach them.'];
  return [make('p', {}, `${what} ${advice}`, since), error && make('p.why', {}, error),
    command('quorumctl doctor')];
}

function showAge() {
  const stale = isStale('main');
  if (stale && !part('main').matches('.stale')) showHealth(true);
  for (const selector of ['main', ...shownAt.keys()]) {
    part(selector).classList.toggle('stale', isStale(selector));
  }
  const time = shownAt.get('main');
  fill(part('#age'), ageBadge(), time && make('time', {}, clock(time)));
  fill(part('#banner'), stale && bannerOf(time));
  const problems = state?.findings.filter((finding) => finding.severity !== 'note').length;
  const mark = stale ? '(stale) ' : problems ? `(${problems}) ` : '';
  document.title = `${mark}${state ? `${state.cluster.clusterId} · ` : ''}Quorum`;
}

/** @param {boolean} stale An old state must not say that anything is healthy. */
function showHealth(stale) {
  if (!state) return;
  showProblems(state, stale);
  showNodes(state, stale);
  showMap(stale ? undefined : state.topics);
  showGroups(state.inspection, stale ? undefined : state.topics);
}

/** @param {State} fresh */
function showState(fresh) {
  state = fresh;
  const { cluster, topics } = state;
  const partitions = topics?.reduce((sum, topic) => sum + topic.states.length, 0);
  fill(part('#cluster'), make('b', {}, cluster.clusterId), counted(cluster.nodes.length, 'node'),
    partitions !== undefined && ` · ${counted(partitions, 'partition')}`);
  setConnection(state.connection);
  showHealth(false);
  showMoves(state);
  showKeys(state.keys ?? []);
  showTenants(state.inspection?.tenants ?? []);
  followAddress();
}

async function loadState() {
  askedAt = Date.now();
  answered = await askState();
  askedAt = Infinity;
  const { value, denied } = answered;
  // Each denial is a line in the audit log.
  if (denied) setPaused(true);
  if (value) {
    shownAt.set('main', Date.now());
    measured.add(Date.now(), value.nodes);
    showCharts(measured.samples);
    showState(value);
  }
  showAge();
}

async function loadPartition() {
  const asked = chosen;
  if (!asked.name) return;
  const answer = await askPartition(asked.name);
  if (asked !== chosen) return;
  showPartition(asked.name, answer);
  shownAt.set('#partition', Date.now());
  const { quorum, topicId } = answer.value ?? {};
  const range = quorum && rangeOf(quorum, asked.from);
  // The metadata log has no records for people. Others are read again only if there are new ones.
  if (!quorum || !range || asked.topic.startsWith('__')) {
    asked.recordsOf = '';
    return hideRecords();
  }
  // A new topic of the same name may have other records at the same offsets.
  const wanted = `${topicId} ${range}`;
  // Each denial is a line in the audit log, so a denied call is not repeated.
  if (asked.recordsOf === wanted || asked.recordsOf === 'denied') return;
  const records = range[0] < range[1] ? await askRecords(asked.name, ...range) : { value: [] };
  if (asked !== chosen) return;
  asked.recordsOf = records.value ? wanted : records.denied ? 'denied' : '';
  const isFirst = part('#records').matches(':empty');
  showRecords(asked.name, quorum, records, asked.from);
  if (isFirst && asked.from !== undefined) part('#records').scrollIntoView({ block: 'nearest' });
}

async function loadOwners() {
  const asked = chosen;
  const { topic, group } = asked;
  if (!topic) return;
  const answer = topic.startsWith('__')
    ? { error: 'An internal topic has no owners.' } : await askOwners(topic, group);
  if (topic !== chosen.topic || group !== chosen.group) return;
  const groups = answer.value?.groups ?? [];
  if (groups.length > 0 && !groups.includes(group)) {
    chosen.group = groups[0];
    return ownersPoller.run();
  }
  showOwners(topic, group, answer);
  shownAt.set('#owners', Date.now());
}

const partitionPoller = new Poller(loadPartition);
const ownersPoller = new Poller(loadOwners);
const pollers = [new Poller(loadState), partitionPoller, ownersPoller];

function resume() {
  if (document.hidden || Poller.paused) return;
  // A denied call gets another try.
  chosen.recordsOf = '';
  for (const poller of pollers) poller.run();
}

/** @param {boolean} paused */
function setPaused(paused) {
  Poller.paused = paused;
  part('#pause').ariaPressed = `${paused}`;
  resume();
  showAge();
}

// The address is "#orders:3", or "#orders:3@7" for the records from offset 7 on. The name goes into
// commands that people copy, so an address cannot bring in other characters.
function followAddress() {
  const [, name = '', topic = '', index, offset] =
    location.hash.match(/^#(([\w.-]+):(\d{1,9}))(?:@(\d{1,19}))?$/) ?? [];
  const from = offset === undefined ? undefined : BigInt(offset);
  if (name === chosen.name && from === chosen.from) return;
  const before = chosen;
  chosen = { name, topic, group: topic === before.topic ? before.group : '', recordsOf: '', from };
  markChosen(name ? { topic, index: Number(index) } : undefined);
  hideRecords();
  if (!name) {
    hidePartition();
    return hideOwners();
  }
  showPartition(name);
  partitionPoller.run();
  if (topic === before.topic) return;
  showOwners(topic, '');
  ownersPoller.run();
}

/** @param {boolean} dark */
function setTheme(dark) {
  document.documentElement.dataset.theme = dark ? 'dark' : 'light';
  part('#theme').ariaPressed = `${dark}`;
  drawMap();
}

/** @param {HTMLElement} button */
async function press(button) {
  const { copy, group, tenant } = button.dataset;
  if (button.id === 'theme') {
    setTheme(button.ariaPressed !== 'true');
  } else if (button.id === 'pause') {
    setPaused(!Poller.paused);
  } else if (tenant !== undefined) {
    await toggleTenant(tenant);
  } else if (group !== undefined) {
    chosen.group = group;
    ownersPoller.run();
  } else if (copy !== undefined) {
    const copied = navigator.clipboard.writeText(copy);
    fill(button, await copied.then(() => 'Copied', () => 'Not allowed'));
  }
}

addEventListener('click', ({ target }) => {
  const button = target instanceof Element && target.closest('button');
  if (button) press(button);
  if (target instanceof HTMLAnchorElement) revealPartition();
});
addEventListener('hashchange', followAddress);
document.addEventListener('visibilitychange', resume);
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
prefersDark.addEventListener('change', () => setTheme(prefersDark.matches));
setTheme(prefersDark.matches);
setInterval(showAge, 1000);
showAge();
pollers[0].run();
