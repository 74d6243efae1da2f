// Gives web/color a default, and then prints the keys below web/ after each change.

import { promisify } from 'node:util';
import { connect, pause, reason } from './quorum_log.js';

const [nodes, topic] = process.argv.slice(2);
if (topic === undefined) {
  console.error('usage: keys.js HOST:PORT,... TOPIC');
  process.exit(2);
}
const keys = connect(nodes, 'KeyService');
const request = { topic, prefix: 'web/' };
const rows = new Map();

/** Follows one stream. It leaves the token for the next one in the request. */
async function watch() {
  let synced = false;
  for await (const message of keys.watch(request)) {
    if (message.reset) {
      rows.clear();
      synced = false;
    }
    for (const { key, value, deleted } of message.entries ?? []) {
      if (deleted) rows.delete(key);
      else rows.set(key, value);
    }
    request.resumeToken = message.resumeToken;
    synced ||= message.synced;
    if (message.synced || (synced && message.entries)) {
      const line = [...rows.keys()].sort().map((key) => `${key}=${rows.get(key)}`);
      console.log(line.join(' '));
    }
  }
}

const put = promisify(keys.put).bind(keys);
const deadline = Date.now() + 30_000;
try {
  await put({ topic, key: 'web/color', value: 'blue', ifAbsent: true }, { deadline });
} catch (error) {
  if (reason(error) !== 'CONDITION_FAILED') throw error;
}
// `pause` throws the errors that last.
for (;;) await watch().catch(pause);
