// Gives web/color a default, and then prints the keys below web/ after each change.
// @ts-check

import { isUtf8 } from 'node:buffer';
import { connect, pause, reason, retry, watch } from './quorum_log.js';

const [nodes, topic] = process.argv.slice(2);
if (topic === undefined) {
  console.error('usage: keys.js HOST:PORT,... TOPIC');
  process.exit(2);
}
const keys = connect(nodes, 'KeyService');
const request = { topic, prefix: 'web/', binary: true, resumeToken: '' };
/** @type {Map<string, Buffer>} The keys are in hex, because a Map compares Buffers by identity. */
const rows = new Map();

/** @param {Buffer} bytes */
function show(bytes) {
  if (isUtf8(bytes)) return bytes.toString();
  const text = bytes.toString('latin1');
  return text.replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);
}

/** Follows one stream. It leaves the token for the next one in the request. */
async function mirror() {
  let synced = false;
  for await (const message of watch(keys, request)) {
    if (message.reset) {
      rows.clear();
      synced = false;
    }
    for (const entry of message.entries ?? []) {
      const key = entry.binaryKey.toString('hex');
      if (entry.deleted) rows.delete(key);
      else rows.set(key, entry.binaryValue);
    }
    request.resumeToken = message.resumeToken;
    synced ||= message.synced;
    if (message.synced || (synced && message.entries)) {
      const sorted = [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
      const line = sorted.map(([key, value]) => `${show(Buffer.from(key, 'hex'))}=${show(value)}`);
      console.log(line.join(' '));
    }
  }
}

const put = { topic, key: 'web/color', value: 'blue', ifAbsent: true };
try {
  // It does not matter which attempt, or which program, has set the default.
  await retry(keys, 'put', put, { idempotent: true });
} catch (error) {
  if (reason(error) !== 'CONDITION_FAILED') throw error;
}
// `pause` throws the errors that last.
for (;;) await mirror().catch(pause);
