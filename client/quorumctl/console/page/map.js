// The map of all partitions. It is one canvas, because 10,000 elements would be slow. The cursor
// and the tip are elements above it, so that a key or the pointer draws nothing again.

import { empty, fill, make, nodeColour, part, partitionLink } from './dom.js';
import { STATES, counted, whole } from './format.js';
import { KEYS, cellAt, layOut } from './map_layout.js';
import { revealPartition } from './partition.js';
import { showSizes } from './sizes.js';

/** @import { PartitionName, Topic } from './api.js' */
/** @import { Cell, Layout } from './map_layout.js' */

const map = part('#map');
const canvas = /** @type {HTMLCanvasElement} */ (part('#map canvas'));
const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
const cursor = part('#map .cursor');
const tip = part('#map .tip');
const filter = /** @type {HTMLInputElement} */ (part('#filter'));

/** @type {Topic[]} */
let topics = [];
/** @type {Layout} */
let layout = { cells: [], labels: [], pitch: 0, height: 0 };
/** @type {PartitionName | undefined} */
let chosen;
/** @type {[x: number, y: number] | undefined} */
let pointer;

const byLeader = () => part('#colouring input[value=leader]').matches(':checked');

/** The filter holds a part of a topic's name, or a partition such as "orders:7". */
function search() {
  const [name, index] = filter.value.split(':').map((word) => word.trim());
  const similar = topics.filter((topic) => topic.name.toLowerCase().includes(name.toLowerCase()));
  if (index === undefined) return { matching: similar, index };
  // Two topics may differ only in case.
  const named = similar.find((topic) => topic.name === name) ??
    similar.find((topic) => topic.name.length === name.length);
  return { matching: named ? [named] : [], index };
}

/** @type {(cell: Cell, leaders: boolean) => string} The name of a CSS variable. */
function colourOf({ topic, index }, leaders) {
  const leader = topic.leaders[index];
  return leaders && leader ? nodeColour(leader) : `--${topic.states[index]}`;
}

/** @type {(cell: Cell) => string} */
const nameOf = ({ topic, index }) => `${topic.name}:${index}`;

/** @param {Cell} cell */
function describe({ topic, index }) {
  const leader = topic.leaders[index] ? `, led by node ${topic.leaders[index]}` : '';
  return `${topic.name}:${index} · ${STATES[topic.states[index]].words}${leader}`;
}

/** @type {(text: string, width: number) => string} */
function cutTo(text, width) {
  let cut = text;
  for (let kept = text.length; kept > 0 && context.measureText(cut).width > width; kept--) {
    cut = `${text.slice(0, kept - 1)}…`;
  }
  return cut;
}

const cellSize = () => layout.pitch - (layout.pitch > 12 ? 3 : 1);

/**
 * A stroke or a cross tells the state also to those who cannot tell red from green.
 * @type {(cell: Cell, size: number) => void}
 */
function drawLargeCell({ topic, index, x, y }, size) {
  context.beginPath();
  context.roundRect(x, y, size, size, size / 5);
  context.fill();
  const { tone } = STATES[topic.states[index]];
  if (tone !== 'bad' && tone !== 'warn') return;
  const [near, far] = [0.3 * size, 0.7 * size];
  context.beginPath();
  context.moveTo(x + near, y + far);
  context.lineTo(x + far, y + near);
  if (tone === 'bad') {
    context.moveTo(x + near, y + near);
    context.lineTo(x + far, y + far);
  }
  context.stroke();
}

/** @param {CSSStyleDeclaration} style */
function drawCells(style) {
  const size = cellSize();
  const leaders = byLeader();
  // A change of the colour costs more than a cell.
  /** @type {Record<string, Cell[]>} */
  const byColour = {};
  for (const cell of layout.cells) (byColour[colourOf(cell, leaders)] ??= []).push(cell);
  context.strokeStyle = style.getPropertyValue('--card');
  context.lineWidth = size / 9;
  for (const [colour, cells] of Object.entries(byColour)) {
    context.fillStyle = style.getPropertyValue(colour);
    for (const cell of cells) {
      if (size < 8) context.fillRect(cell.x, cell.y, size, size);
      else drawLargeCell(cell, size);
    }
  }
}

function searchedCell() {
  const { index = '' } = search();
  return /^\d+$/.test(index) ? layout.cells[Number(index)] : undefined;
}

/** The result is empty if the search has found what it names. */
function whyNotFound() {
  if (topics.length === 0) return 'The partitions are not known yet.';
  if (layout.cells.length === 0) return 'No topic has this name.';
  const missing = search().index && !searchedCell();
  return missing ? `This topic has the partitions 0 to ${layout.cells.length - 1}.` : '';
}

function showLegend() {
  const leaders = byLeader();
  /** @type {Map<string | number, number>} */
  const counts = new Map();
  for (const { topic, index } of layout.cells) {
    const key = (leaders && topic.leaders[index]) || topic.states[index];
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  const nodes = [...counts.keys()].filter((key) => typeof key === 'number').sort((a, b) => a - b);
  const keys = [...Object.keys(STATES).filter((state) => counts.has(state)), ...nodes];
  const entries = keys.map((key) => {
    const [colour, words] = typeof key === 'number'
      ? [nodeColour(key), `on node ${key}`] : [`--${key}`, STATES[key].words];
    return make('span', { 'data-key': key },
      make('span.swatch', { style: `background: var(${colour})` }),
      make('b', {}, whole(counts.get(key))), ` ${words}`);
  });
  const shown = counted(new Set(layout.cells.map((cell) => cell.topic)).size, 'topic');
  const why = whyNotFound();
  const found = searchedCell();
  const hint = found ? ['Press Enter to go to ', partitionLink(nameOf(found))] : shown;
  fill(part('#legend'), why ? empty(why) : [...entries, make('span.hint', {}, hint)]);
}

const chosenIndex = () => layout.cells.findIndex(
  ({ topic, index }) => index === chosen?.index && topic.name === chosen.topic);

function placeCursor() {
  const cell = layout.cells[chosenIndex()];
  cursor.hidden = !cell;
  if (!cell) return;
  const size = cellSize();
  cursor.style.cssText = `left: ${cell.x}px; top: ${cell.y}px; width: ${size}px; height: ${size}px`;
}

function placeTip() {
  const cell = pointer && cellAt(layout, ...pointer);
  tip.hidden = !cell;
  canvas.style.cursor = cell ? 'pointer' : '';
  if (!cell) return;
  fill(tip, describe(cell));
  const left = Math.max(0, Math.min(cell.x, map.clientWidth - tip.offsetWidth));
  tip.style.cssText = `left: ${left}px; top: ${cell.y - tip.offsetHeight - 6}px`;
}

export function drawMap() {
  const style = getComputedStyle(map);
  const font = `500 12px ${style.fontFamily}`;
  const width = map.clientWidth;
  context.font = font;
  const { matching } = search();
  showSizes(matching);
  layout = layOut(matching, width, (text) => context.measureText(text).width);
  // A new size also erases the canvas, and resets its context.
  canvas.width = Math.round(width * devicePixelRatio);
  canvas.height = Math.round(layout.height * devicePixelRatio);
  canvas.style.height = `${layout.height}px`;
  context.scale(devicePixelRatio, devicePixelRatio);
  context.font = font;
  context.fillStyle = style.getPropertyValue('--muted');
  for (const label of layout.labels) {
    context.fillText(cutTo(label.text, label.width), label.x, label.y + 13);
  }
  drawCells(style);
  showLegend();
  placeCursor();
  placeTip();
}

/** @type {(topic: Topic) => Topic} */
const asUnknown = ({ name, states }) =>
  ({ name, states: states.map(() => 'unknown'), leaders: states.map(() => 0) });

/** @param {Topic[]} all Absent if the partitions could not be read. */
export function showMap(all = topics.map(asUnknown)) {
  // The topics of the system come last.
  topics = [...all].sort((a, b) => +a.name.startsWith('__') - +b.name.startsWith('__'));
  drawMap();
  if (!location.hash && !whyNotFound()) choose(layout.cells[0]);
}

/** @param {PartitionName} [partition] */
export function markChosen(partition) {
  chosen = partition;
  placeCursor();
}

/** @param {Cell} [cell] The address holds the choice, so that it outlives a reload. */
function choose(cell) {
  markChosen(cell && { topic: cell.topic.name, index: cell.index });
  history.replaceState(null, '', cell ? `#${nameOf(cell)}` : location.pathname);
  dispatchEvent(new Event('hashchange'));
}

map.addEventListener('keydown', (event) => {
  const step = KEYS[event.key === 'N' ? 'n' : event.key];
  if (!step || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  const at = chosenIndex();
  const cell = at < 0 ? layout.cells[0] : step(layout.cells, at);
  if (!cell) return;
  choose(cell);
  cursor.scrollIntoView({ block: 'nearest' });
  fill(part('#spoken'), describe(cell));
});

canvas.addEventListener('click', (event) => {
  const cell = cellAt(layout, event.offsetX, event.offsetY);
  if (!cell) return;
  choose(cell);
  revealPartition();
});

canvas.addEventListener('pointermove', (event) => {
  pointer = [event.offsetX, event.offsetY];
  placeTip();
});

canvas.addEventListener('pointerleave', () => {
  pointer = undefined;
  placeTip();
});

filter.addEventListener('input', () => {
  drawMap();
  // On the way to "orders:300", the search has chosen "orders:30". A miss must not leave that.
  if (searchedCell() || whyNotFound()) choose(searchedCell());
  else if (!chosen) choose(layout.cells[0]);
});

filter.addEventListener('keydown', ({ key }) => {
  if (key === 'Enter' && searchedCell()) revealPartition();
});

part('#colouring').addEventListener('change', drawMap);
addEventListener('resize', drawMap);
