// One of several copies that share the partitions of a topic. It signs each one that it gets.
// @ts-check

import { lead } from './quorum_lead.js';
import { connect, retry } from './quorum_log.js';

const [nodes, topic, member] = process.argv.slice(2);
if (member === undefined) {
  console.error('usage: member.js HOST:PORT,... TOPIC MEMBER');
  process.exit(2);
}
const log = connect(nodes);

/**
 * The work of an owner. One that has state first reads the partition up to `grant.dataEnd`.
 * @type {import('./quorum_lead.js').Work}
 */
async function work({ topicId, partition, token, producerId, producerEpoch }, ended) {
  console.log(`own ${partition} ${token}`);
  ended.addEventListener('abort', () => console.log(`end ${partition} ${token}`));
  const producer = { producerId, producerEpoch, baseSequence: 0 };
  const records = [{ key: Buffer.from('owner'), value: Buffer.from(`${member} ${token}`) }];
  // The log refuses the append if this member was replaced meanwhile.
  await retry(log, 'append', { topic, topicId, partition, records, producer });
}

try {
  await lead(nodes, { topic, member }, work);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
