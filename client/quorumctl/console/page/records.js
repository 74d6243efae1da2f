// The records of the chosen partition: the newest ones, or those from an offset on.

import { commandOn, empty, fill, heading, make, part } from './dom.js';
import { bytes, timestamp, whole } from './format.js';

/** @import { Answer, Bytes, LogRecord, Quorum } from './api.js' */
/** @import { Child } from './dom.js' */

// The records of the system take offsets too, so this many offsets may hold fewer records.
const OFFSETS_READ = 20n;

/**
 * The offsets from `from` on, or else the newest. Undefined if the high watermark is not known.
 * @type {(quorum: Quorum, from?: bigint) => [start: bigint, end: bigint] | undefined}
 */
export function rangeOf({ highWatermark, logStartOffset, image }, from) {
  if (highWatermark === undefined) return undefined;
  const end = BigInt(highWatermark);
  if (from !== undefined) return [from, from + OFFSETS_READ < end ? from + OFFSETS_READ : end];
  const starts = [end - OFFSETS_READ, BigInt(logStartOffset ?? 0), BigInt(image?.endOffset ?? 0)];
  return [starts.reduce((a, b) => (a > b ? a : b)), end];
}

/** @type {(data: Uint8Array, cut: boolean) => string | undefined} Undefined for binary data. */
function textOf(data, cut) {
  try {
    // A stream may end inside a character.
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
      .decode(data, { stream: cut });
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** @param {string} text Invisible characters are spelled out, because some can reorder a line. */
function visible(text) {
  return text.split(/([\p{Cc}\p{Cf}\p{Zl}\p{Zp}])/u).map((piece, i) => {
    if (i % 2 === 0) return piece;
    const code = piece.codePointAt(0)?.toString(16);
    const name = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }[piece] ?? `\\u{${code}}`;
    return make('span.remark', {}, name);
  });
}

/** @type {(value: Bytes) => Child[]} */
export function shown({ size, head }) {
  if (size === 0) return [make('span.remark', {}, 'empty')];
  const data = Uint8Array.from(atob(head), (letter) => letter.charCodeAt(0));
  const cut = data.length < size;
  const text = textOf(data, cut);
  const hex = () => Array.from(data, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
  return [
    ...(text === undefined ? [make('span.remark', {}, 'hex'), ` ${hex()}`] : visible(text)),
    cut && make('span.remark', {}, `… ${bytes(size)} in all`),
  ];
}

/** @param {LogRecord} record */
function itemOf(record) {
  const more = record.headerCount - record.headers.length;
  return make('li', {},
    make('p', {},
      make('span.offset', {}, whole(record.offset)),
      record.key && make('code.key', { title: 'key' }, shown(record.key)),
      make('time', {}, timestamp(record.timestampMs))),
    make('code.value', {},
      record.value ? shown(record.value) : make('span.remark', {}, 'tombstone')),
    record.headers.map(({ name, value }) =>
      make('code.hint', {}, shown(name), value && [': ', ...shown(value)])),
    more > 0 && make('span.hint', {}, `and ${whole(more)} more headers`));
}

/** @type {(name: string, quorum: Quorum) => Child[]} For a log without a recent record. */
function whereRecordsAre(name, { image, highWatermark = '0' }) {
  if (image?.kind === 'IMAGE_KIND_FOLD' &&
    BigInt(image.endOffset) > BigInt(highWatermark) - OFFSETS_READ) {
    return [empty('The records were compacted into the snapshot, which has the current keys.'),
      commandOn('list', name)];
  }
  return [empty(`No record is among the last ${OFFSETS_READ} offsets of the log.`),
    commandOn('tail', name, ' --last=10 --until-end')];
}

export const hideRecords = () => fill(part('#records'));

/** @type {(name: string, quorum: Quorum, answer: Answer<LogRecord[]>, from?: bigint) => void} */
export function showRecords(name, quorum, { value = [], error }, from) {
  const newest = from === undefined;
  const items = (newest ? value.toReversed() : value).map(itemOf);
  const title = newest ? heading('Newest records') : heading(`Records from offset ${whole(from)}`,
    make('a', { href: `#${name}` }, 'Show the newest'));
  if (items.length > 0) {
    return fill(part('#records'), title,
      make('ol.entries', { 'tabindex': 0, 'aria-label': 'Records' }, items));
  }
  fill(part('#records'), title,
    newest && !error ? whereRecordsAre(name, quorum) : empty(error ?? 'No record is there.'));
}
