// A controller that decides on which node each shard lives, and stores each decision once.

import { connect, follow, retry } from './quorum_log.js';

const [nodes, topic, shards] = process.argv.slice(2);
if (shards === undefined) {
  console.error('usage: controller.js HOST:PORT,... TOPIC SHARDS');
  process.exit(2);
}
const partition = 0;
const log = connect(nodes);
// From here on, the log refuses every append of a predecessor, even if it was sent before.
const me = await retry(log, 'initProducer', { name: 'controller', topic, partition });
let sequence = 0;

/** Returns the offset of the decision. Fails when a successor is in charge. */
async function decide(key, value) {
  // With the stamp, the log has the record only once, even if the append is repeated.
  const { producerId, producerEpoch, topicId } = me;
  const producer = { producerId, producerEpoch, baseSequence: sequence };
  const records = [{ key: Buffer.from(key), value: Buffer.from(value) }];
  const answer = await retry(log, 'append', { topic, topicId, partition, records, producer });
  sequence += 1;
  return Number(answer.baseOffset);
}

// All decisions of predecessors are in the log before the first record of this controller.
const start = await decide('controller', 'node');
const state = new Map();
const history = follow(log, topic, partition, 0, me.topicId, undefined, () => state.clear());
for await (const [offset, { key = '', value }] of history) {
  if (value === undefined) state.delete(key.toString());
  else state.set(key.toString(), value.toString());
  if (offset >= start) break;
}
console.log('in charge, knows', state.size - 1, 'decisions');
for (let shard = 0; shard < Number(shards); shard += 1) {
  if (!state.has(`shard-${shard}`)) await decide(`shard-${shard}`, `node-${shard % 3}`);
}
console.log('decided', sequence - 1);
log.close();
