// Places the partitions of the map. Each topic is a block of cells under its name, and the blocks
// flow like words. Many topics get no names, because these would take nearly all of the room.

/** @import { Topic } from './api.js' */
/** @typedef {{topic: Topic, index: number, x: number, y: number}} Cell */
/** @typedef {{text: string, x: number, y: number, width: number}} Label */
/** @typedef {{cells: Cell[], labels: Label[], pitch: number, height: number}} Layout */

const LABELLED_TOPICS_MAX = 100;
const LABEL_HEIGHT = 20;
const LABEL_WIDTH_MAX = 200;
const BLOCK_GAP = 18;
// The cells shrink until they fit into about this height.
const HEIGHT_WANTED = 440;
const PITCH_MIN = 4;
const PITCH_MAX = 18;

/**
 * The cells in a row of a topic. Small cells form a block, because one thin row under each name
 * would make the map several screens high.
 * @type {(count: number, pitch: number, columns: number) => number}
 */
function rowOf(count, pitch, columns) {
  if (pitch >= PITCH_MAX || count > 4 * columns) return count;
  return Math.min(count, Math.ceil(2 * Math.sqrt(count)));
}

/**
 * @param {Topic[]} topics
 * @param {number} width
 * @param {(text: string) => number} widthOf
 * @returns {Layout}
 */
export function layOut(topics, width, widthOf) {
  const count = topics.reduce((sum, topic) => sum + topic.states.length, 0);
  const fitting = Math.floor(Math.sqrt((width * HEIGHT_WANTED) / Math.max(1, count)));
  const pitch = Math.max(PITCH_MIN, Math.min(PITCH_MAX, fitting));
  const columns = Math.max(1, Math.floor(width / pitch));
  /** @type {Layout} */
  const layout = { cells: [], labels: [], pitch, height: 0 };
  /** @type {(topic: Topic, x: number, y: number, first: number, row: number) => void} */
  const place = (topic, x, y, first, row) => {
    for (let index = 0; index < topic.states.length; index++) {
      const top = y + Math.floor((first + index) / row) * pitch;
      layout.cells.push({ topic, index, x: x + ((first + index) % row) * pitch, y: top });
      layout.height = Math.max(layout.height, top + pitch);
    }
  };
  if (topics.length > LABELLED_TOPICS_MAX) {
    for (const topic of topics) place(topic, 0, 0, layout.cells.length, columns);
    return layout;
  }
  let [x, y] = [0, 0];
  for (const topic of topics) {
    const named = Math.min(LABEL_WIDTH_MAX, Math.ceil(widthOf(topic.name)));
    const row = Math.min(columns, rowOf(topic.states.length, pitch, columns));
    const wide = Math.max(named, row * pitch);
    if (x > 0 && x + wide > width) [x, y] = [0, layout.height + BLOCK_GAP / 2];
    layout.labels.push({ text: topic.name, x, y, width: wide });
    place(topic, x, y + LABEL_HEIGHT, 0, row);
    x += wide + BLOCK_GAP;
  }
  return layout;
}

/** @type {(layout: Layout, x: number, y: number) => Cell | undefined} */
export const cellAt = ({ cells, pitch }, x, y) =>
  cells.find((cell) => x >= cell.x && x < cell.x + pitch && y >= cell.y && y < cell.y + pitch);

/** @type {(cells: Cell[], from: Cell, down: 1 | -1) => Cell | undefined} */
function inNextRow(cells, from, down) {
  let best;
  let nearest = Infinity;
  for (const cell of cells) {
    const rise = (cell.y - from.y) * down;
    // The row counts before the column.
    const distance = rise * 1e6 + Math.abs(cell.x - from.x);
    if (rise > 0 && distance < nearest) [best, nearest] = [cell, distance];
  }
  return best;
}

/**
 * The cell to which each key leads from the cell with the index `at`; none at an edge.
 * @type {Record<string, (cells: Cell[], at: number) => Cell | undefined>}
 */
export const KEYS = {
  ArrowLeft: (cells, at) => cells[at - 1],
  ArrowRight: (cells, at) => cells[at + 1],
  ArrowUp: (cells, at) => inNextRow(cells, cells[at], -1),
  ArrowDown: (cells, at) => inNextRow(cells, cells[at], 1),
  Home: (cells) => cells[0],
  End: (cells) => cells.at(-1),
  PageUp: (cells, at) => cells[at - 1] && cells[at - 1 - cells[at - 1].index],
  PageDown: (cells, at) => cells.find((cell, i) => i > at && cell.index === 0),
  n: (cells, at) => [...cells.slice(at + 1), ...cells.slice(0, at + 1)].find(
    (cell) => cell.topic.states[cell.index] !== 'well'),
};
