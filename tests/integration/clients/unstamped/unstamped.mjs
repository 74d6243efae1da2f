// For each line of input, sends that call without a producer, and prints its error's code.

import { createInterface } from 'node:readline';
import { connect, retry } from '../../../../client/examples/node/quorum_log.js';

const log = connect(process.argv[2]);
await retry(log, 'initProducer', {});
console.log('connected');
const partitions = [{ producer: { producerId: 1 } }, {}];
const requests = { Append: {}, AppendBatch: { topics: [{ partitions }] } };
for await (const method of createInterface(process.stdin)) {
  await retry(log, method, requests[method]).catch((error) => {
    console.log(error.message.match(/[A-Z_]+/)[0]);
  });
}
log.close();
