// Asks for the state and for the chosen partition, gives the answers to the parts of the page, and
// marks those that are old.

import { askOwners, askPartition, askRecords, askState } from './api.js';
import { showCharts } from './charts.js';
import { badge, fill, make, part, setConnection } from './dom.js';
import { clock, counted } from './format.js';
import { findGroups, showGroups } from './groups.js';
import { History } from './history.js';
import { showKeys } from './keys.js';
import { drawMap, markChosen, showMap } from './map.js';
import { showMoves } from './moves.js';
import { showNodes } from './nodes.js';
import { showOwners } from './owners.js';
import { revealPartition, showPartition } from './partition.js';
import { Poller } from './poller.js';
import { showProblems } from './problems.js';
import { newestRange, showRecords } from './records.js';

/** @import { State } from './api.js' */

// An answer that is older counts as stale, also if no call has failed.
const FRESH_MS = 15_000;
// A call to a dead cluster fails only after several time-outs, so a late answer ends "Live".
const PROMPT_MS = 2000;

const measured = new History();
/** @type {Map<string, number>} When each part of the page got its data, by its selector. */
const shownAt = new Map();
/** @type {State | undefined} */
let state;
let failure = '';
// When the pending call for the state began.
let askedAt = Infinity;
let chosen = { name: '', topic: '', group: '', recordsOf: '' };

/** @param {string} selector */
function isStale(selector) {
  if (selector === 'main' && failure !== '') return true;
  return !Poller.paused && Date.now() - (shownAt.get(selector) ?? Infinity) > FRESH_MS;
}

function ageBadge() {
  if (isStale('main')) return badge('bad', 'Stale');
  if (Poller.paused) return badge('warn', 'Paused');
  if (!state) return badge('plain', 'Loading');
  return Date.now() - askedAt > PROMPT_MS ? badge('warn', 'Waiting') : badge('good', 'Live');
}

function showAge() {
  const stale = isStale('main');
  if (stale && !part('main').matches('.stale')) showHealth(true);
  for (const selector of ['main', ...shownAt.keys()]) {
    part(selector).classList.toggle('stale', isStale(selector));
  }
  const time = shownAt.get('main');
  fill(part('#age'), ageBadge(), time && make('time', {}, clock(time)));
  fill(part('#banner'), stale && [time && `This is the state of ${clock(time)}. `,
    failure || 'The cluster is slow to answer.']);
}

/** @param {boolean} stale An old state must not say that anything is healthy. */
function showHealth(stale) {
  if (!state) return;
  showProblems(state.findings, stale);
  showNodes(state, stale);
  showMap(stale ? undefined : state.topics);
}

/** @param {State} fresh */
function showState(fresh) {
  state = fresh;
  const { cluster, topics, findings } = state;
  const partitions = topics?.reduce((sum, topic) => sum + topic.states.length, 0);
  const problems = findings.filter((finding) => finding.severity !== 'note').length;
  document.title = `${problems > 0 ? `(${problems}) ` : ''}${cluster.clusterId} · Quorum`;
  fill(part('#cluster'), make('b', {}, cluster.clusterId), counted(cluster.nodes.length, 'node'),
    partitions !== undefined && ` · ${counted(partitions, 'partition')}`);
  setConnection(state.connection);
  showHealth(false);
  showMoves(state);
  showKeys(state.keys ?? []);
  followAddress();
}

async function loadState() {
  askedAt = Date.now();
  const { value, error } = await askState();
  askedAt = Infinity;
  failure = error ?? '';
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
  const range = answer.value && newestRange(answer.value.quorum);
  // The metadata log has no records for people. Others are read again only if there are new ones.
  if (!range || asked.topic.startsWith('__')) {
    asked.recordsOf = '';
    return showRecords(asked.name);
  }
  // A new topic of the same name may have other records at the same offsets.
  const wanted = `${answer.value?.topicId} ${range}`;
  // Each denial is a line in the audit log, so a denied call is not repeated.
  if (asked.recordsOf === wanted || asked.recordsOf === 'denied') return;
  const records = range[0] < range[1] ? await askRecords(asked.name, ...range) : { value: [] };
  if (asked !== chosen) return;
  asked.recordsOf = records.value ? wanted : records.denied ? 'denied' : '';
  showRecords(asked.name, records);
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

// The name goes into commands that people copy, so an address cannot bring in other characters.
function followAddress() {
  const [, name, topic, index] = location.hash.match(/^#(([\w.-]+):(\d{1,9}))$/) ?? [];
  if (!name || name === chosen.name) return;
  const before = chosen;
  chosen = { name, topic, group: topic === before.topic ? before.group : '', recordsOf: '' };
  markChosen({ topic, index: Number(index) });
  showPartition(name);
  showRecords(name);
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
  const { copy, group } = button.dataset;
  if (button.id === 'theme') {
    setTheme(button.ariaPressed !== 'true');
  } else if (button.id === 'pause') {
    Poller.paused = !Poller.paused;
    button.ariaPressed = `${Poller.paused}`;
    resume();
    showAge();
  } else if (button.id === 'find-groups') {
    await findGroups();
  } else if (group !== undefined) {
    chosen.group = group;
    ownersPoller.run();
  } else if (copy !== undefined) {
    const copied = navigator.clipboard.writeText(copy);
    fill(button, await copied.then(() => 'Copied', () => 'Not allowed'));
  }
}

addEventListener('click', ({ target }) => {
  if (target instanceof HTMLButtonElement) press(target);
  if (target instanceof HTMLAnchorElement) revealPartition();
});
addEventListener('hashchange', followAddress);
document.addEventListener('visibilitychange', resume);
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
prefersDark.addEventListener('change', () => setTheme(prefersDark.matches));
setTheme(prefersDark.matches);
setInterval(showAge, 1000);
showAge();
showGroups();
pollers[0].run();
