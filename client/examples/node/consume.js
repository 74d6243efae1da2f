// A member of a consumer group (docs/consume.md), which prints each record at least once. It can
// share its group with the libraries and with `quorumctl consume`.
// @ts-check

import { promisify } from 'node:util';
import { lead } from './quorum_lead.js';
import { connect, pause, retry, tail } from './quorum_log.js';

/**
 * @typedef {{offset: string, topicId?: string, lastEpoch?: string}} Position
 * @typedef {{offset: string, leaderEpoch: string, value?: string, binaryValue?: Buffer}} Entry
 */

const [nodes, topic, group, member] = process.argv.slice(2);
if (member === undefined) {
  console.error('usage: consume.js HOST:PORT,... TOPIC GROUP MEMBER');
  process.exit(2);
}
const [log, keys] = [connect(nodes), connect(nodes, 'KeyService')];
const print = promisify(process.stdout.write.bind(process.stdout));

/**
 * Your code. The position is stored when it returns. If it throws, it gets the records again.
 * @param {number} partition
 * @param {Entry[]} entries
 */
async function handle(partition, entries) {
  const lines = entries.map((one) => `${partition} ${one.offset} ${one.value ?? '(no text)'}\n`);
  await print(lines.join(''));
}

/**
 * The grant has fenced all earlier owners, and Get is linearizable, so the result is final.
 * @param {number} partition
 * @returns {Promise<Position | undefined>}
 */
async function load(partition) {
  const { entry } = await retry(keys, 'get', { topic: group, partition, key: topic });
  if (!entry) return undefined;
  const { offset, topicId, lastEpoch } = JSON.parse(entry.value);
  if (!/^\d+$/.test(offset)) throw new Error(`${entry.value} is no position`);
  return { offset, topicId, lastEpoch };
}

/** @type {import('./quorum_lead.js').Work} */
async function consume({ topicId: groupId, partition, producerId, producerEpoch }, ended) {
  let [position, baseSequence] = [await load(partition), 0];
  /** @param {Position} next */
  const store = async (next) => {
    const textRecords = [{ key: topic, value: JSON.stringify(next) }];
    // The log refuses this stamp once the partition has another owner.
    const producer = { producerId, producerEpoch, baseSequence };
    const place = { topic: group, topicId: groupId, partition };
    await retry(log, 'append', { ...place, textRecords, producer });
    [position, baseSequence] = [next, baseSequence + 1];
  };
  const follow = async () => {
    const start = position ?? { earliest: true };
    const options = { asText: true, linearizable: true, restoredOffsets: true };
    let topicId;
    for await (const message of tail(log, { topic, partition, ...start, ...options })) {
      if (ended.aborted) return;
      const { progress, reset, textRecords } = message;
      topicId ??= progress?.topicId;
      if (position && (reset || Number(position.offset) > Number(progress?.highWatermark))) {
        throw new Error(`the position ${JSON.stringify(position)} is gone`);
      }
      /** @type {Entry[]} */
      const entries = textRecords?.records ?? [];
      if (entries.length && !textRecords.nextOffset) throw new Error('a snapshot has no positions');
      // Without a first position, records could expire unnoticed.
      const first = entries[0]?.offset ?? (progress?.caughtUp && progress.nextOffset);
      // Each epoch begins with a control record, so the record before has the same epoch.
      const lastEpoch = entries[0]?.leaderEpoch ?? message.lastEpoch;
      if (!position && first) await store({ topicId, offset: first, lastEpoch });
      const last = entries.at(-1);
      if (!last) continue;
      await handle(partition, entries);
      const offset = String(Number(last.offset) + 1);
      await store({ topicId, offset, lastEpoch: last.leaderEpoch });
    }
  };
  // `pause` throws all errors but those of a lost node.
  while (!ended.aborted) await follow().catch(pause);
}

try {
  const { topics } = await retry(log, 'listOffsets', { topics: [{ topic }, { topic: group }] });
  for (const { error } of topics) if (error) throw new Error(error.message);
  if (topics[0].partitions.length > topics[1].partitions.length) {
    throw new Error(`${group} has fewer partitions than ${topic}`);
  }
  await lead(nodes, { topic: group, name: topic, member }, consume);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
