// The charts of the rate and of the latencies. The pointer chooses the time of their figures.

import { fill, make, nodeColour, part } from './dom.js';
import { UNKNOWN, bytes, clock, duration, short } from './format.js';
import { HISTORY_MS } from './history.js';

/** @import { Sample } from './history.js' */
/** @typedef {{name: string, colour: string, of: (sample: Sample) => number | undefined}} Line */
/** @typedef {{title: string, note: string, show: (y: number) => string, lines: Line[]}} Chart */

const SPAN_MS_MIN = 60_000;
// A cluster may have more nodes than a legend has room for. It names the slowest.
const LEGEND_MAX = 5;

/** @type {Sample[]} */
let samples = [];
/** @type {number | undefined} From 0 at the left edge of a plot to 1. */
let pointer;

/** @param {number} value The result is 1, 2 or 5 times a power of ten. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

/** @type {(line: Line, x: (time: number) => number, top: number, filled: boolean) => Element[]} */
function pathsOf(line, x, top, filled) {
  /** @type {[string, string][][]} */
  const runs = [[]];
  for (const sample of samples) {
    const value = line.of(sample);
    if (value === undefined) runs.push([]);
    else runs.at(-1)?.push([x(sample.time).toFixed(2), (100 - (100 * value) / top).toFixed(2)]);
  }
  const drawn = runs.filter((run) => run.length > 0);
  const stroke = drawn.map((run) => `M${run.join('L')}`).join('');
  // A line without a length shows as a dot, because of its round ends.
  const points = drawn.filter((run) => run.length === 1).map((run) => `M${run[0]}h0`).join('');
  const area = drawn.map((run) => `M${run[0][0]},100L${run.join('L')}V100z`).join('');
  const style = `color: var(${line.colour})`;
  return [make('path.area', { d: filled ? area : '', style }), make('path', { d: stroke, style }),
    make('path.points', { d: points, style })];
}

/** @type {(chart: Chart, chosen: Sample, start: number, span: number) => Element} */
function chartOf({ title, note, show, lines }, chosen, start, span) {
  const peaks = lines.map((line) => Math.max(...samples.map((sample) => line.of(sample) ?? 0)));
  const peak = Math.max(0, ...peaks);
  const top = peak > 0 ? roundUp(peak) : 1;
  /** @type {(time: number) => number} */
  const x = (time) => (100 * (time - start)) / span;
  const slowest = [...lines].sort((a, b) => (b.of(chosen) ?? 0) - (a.of(chosen) ?? 0));
  const named = lines.length > LEGEND_MAX ? slowest.slice(0, LEGEND_MAX) : lines;
  const figures = named.map((line) => {
    const value = line.of(chosen);
    return make('span.figure', {},
      make('b', {}, value === undefined ? UNKNOWN : show(value)),
      make('small', {}, make('span.dot', { style: `background: var(${line.colour})` }), line.name));
  });
  const at = x(chosen.time);
  const box = { 'viewBox': '0 0 100 100', 'preserveAspectRatio': 'none', 'aria-hidden': 'true' };
  return make('figure.card', {},
    make('figcaption.heading', {}, make('h2', {}, title), make('span.hint', {}, note)),
    make(lines.length > 2 ? 'div.figures.many' : 'div.figures', {}, figures),
    make('div.plot', {},
      make('div.scale', {}, [top, top / 2].map((y) => make('span', {}, peak > 0 && show(y)))),
      make('p.idle', {}, peak === 0 && 'No samples in this period.'),
      make('svg', box,
        [0, 50, 100].map((y) => make('line', { x1: 0, x2: 100, y1: y, y2: y })),
        lines.flatMap((line) => pathsOf(line, x, top, lines.length <= 2)),
        pointer !== undefined && make('line.chosen', { x1: at, x2: at, y1: 0, y2: 100 }))),
    make('div.times', {}, make('span', {}, clock(start)),
      make('b', {}, pointer !== undefined && clock(chosen.time)),
      make('span', {}, clock(start + span))));
}

function draw() {
  const newest = samples.at(-1);
  if (!newest) return;
  const span = Math.min(HISTORY_MS, Math.max(SPAN_MS_MIN, newest.time - samples[0].time));
  const start = newest.time - span;
  const time = start + span * (pointer ?? 1);
  const chosen = samples.reduce((a, b) =>
    Math.abs(a.time - time) < Math.abs(b.time - time) ? a : b);
  const nodes = [...new Set(samples.flatMap((sample) => [...sample.syncs.keys()]))];
  /** @type {Chart[]} */
  const charts = [{
    title: 'Appends',
    note: chosen.bytes === undefined ? '' : `${bytes(Math.round(chosen.bytes))}/s`,
    show: short,
    lines: [{ name: 'records/s', colour: '--accent', of: (sample) => sample.records }],
  }, {
    title: 'Append latency',
    note: 'on the leader',
    show: duration,
    lines: [
      { name: 'median', colour: '--accent', of: (sample) => sample.median },
      { name: '99th percentile', colour: '--second', of: (sample) => sample.slowest },
    ],
  }, {
    title: 'fsync latency by node',
    note: '99th percentile',
    show: duration,
    lines: nodes.sort((a, b) => a - b).map((id) => (
      { name: `node ${id}`, colour: nodeColour(id), of: (sample) => sample.syncs.get(id) })),
  }];
  fill(part('#charts'), charts.map((chart) => chartOf(chart, chosen, start, span)));
}

/** @param {Sample[]} all */
export function showCharts(all) {
  samples = all;
  draw();
}

/** @param {PointerEvent} event */
function point(event) {
  const over = event.type === 'pointermove' && event.target instanceof Element;
  const box = over ? event.target.closest('svg')?.getBoundingClientRect() : undefined;
  pointer = box && (event.clientX - box.left) / box.width;
  draw();
}

part('#charts').addEventListener('pointermove', point);
part('#charts').addEventListener('pointerleave', point);
