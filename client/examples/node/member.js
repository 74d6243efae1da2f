// One of several copies that share the partitions of a topic. It signs each one that it gets.
// @ts-check

import { randomBytes } from 'node:crypto';
import grpc from '@grpc/grpc-js';
import { connect, pause, retry } from './quorum_log.js';

/**
 * The parts of lead.proto that this program uses.
 * @typedef {{partition: number, token: string}} Holding
 * @typedef {Holding & {producerId: string, producerEpoch: number}} Grant
 * @typedef {{seconds?: string, nanos?: number}} Duration
 * @typedef {object} LeadResponse
 * @property {{topicId: string, timeout: Duration, heartbeatInterval: Duration,
 *   claims?: Holding[]}} [joined]
 * @property {{add?: number[]}} [standby]
 * @property {{partitions: Grant[]}} [grant]
 * @property {{partitions: Holding[]}} [revoke]
 * @property {{partitions: Holding[]}} [lost]
 * @property {object} [alive]
 */
/** @typedef {grpc.ClientDuplexStream<object, LeadResponse> & {leave(): void}} Stream */

const [nodes, topic, member] = process.argv.slice(2);
if (member === undefined) {
  console.error('usage: member.js HOST:PORT,... TOPIC MEMBER');
  process.exit(2);
}
const [log, lead] = [connect(nodes), connect(nodes, 'LeadService')];
/** @type {{topic: string, member: string, instance: string, topicId?: string}} */
const join = { topic, member, instance: String(randomBytes(8).readBigUInt64BE() | 1n) };
/** @type {Map<number, Grant>} */
const owned = new Map();
/** @type {Stream[]} */
const streams = [];
let patience = 5_000;
/** @param {Duration} duration */
const millis = ({ seconds = '0', nanos = 0 }) => Number(seconds) * 1e3 + nanos / 1e6;

/**
 * The work of an owner. One that has state first reads the partition up to `grant.dataEnd`.
 * @param {Grant} grant
 */
async function work({ partition, token, producerId, producerEpoch }) {
  const producer = { producerId, producerEpoch, baseSequence: 0 };
  const records = [{ key: Buffer.from('owner'), value: Buffer.from(`${member} ${token}`) }];
  await retry(log, 'append', { topic, topicId: join.topicId, partition, records, producer });
}

/** @param {Holding} holding */
function end({ partition, token }) {
  if (owned.get(partition)?.token !== token) return;
  owned.delete(partition);
  console.log(`end ${partition} ${token}`);
}

/** @param {Holding[]} partitions */
function release(partitions) {
  partitions.forEach(end);
  streams.at(-1)?.write({ release: { partitions } });
}

/** @param {LeadResponse} message */
function handle({ joined, standby, grant, revoke, lost }) {
  if (joined) {
    // A closed stream counts as the end of the member, unless a newer one has joined.
    streams.splice(0, streams.length - 1).forEach((old) => old.cancel());
    [join.topicId, patience] = [joined.topicId, millis(joined.timeout) / 3];
    const held = new Set(joined.claims?.map((claim) => claim.partition));
    [...owned.values()].filter((one) => !held.has(one.partition)).forEach(end);
  }
  if (standby?.add) streams.at(-1)?.write({ ready: { partitions: standby.add } });
  if (revoke) release(revoke.partitions);
  lost?.partitions.forEach(end);
  for (const one of grant?.partitions ?? []) {
    end(owned.get(one.partition) ?? one);
    owned.set(one.partition, one);
    console.log(`own ${one.partition} ${one.token}`);
    // The log refuses the append if this member was replaced meanwhile.
    work(one).catch(() => release([one]));
  }
}

/**
 * Follows one stream until it fails or falls silent.
 * @param {Stream} stream
 */
async function serve(stream) {
  let number = 0;
  /** @type {(NodeJS.Timeout | undefined)[]} */
  let [heart, watchdog] = [];
  const beat = () => stream.write({ heartbeat: { number: (number += 1) } });
  try {
    await new Promise((resolve, reject) => {
      const silent = () => {
        stream.leave();
        reject({ code: grpc.status.UNAVAILABLE });
      };
      watchdog = setTimeout(silent, patience);
      stream.on('error', reject).on('status', resolve);
      stream.on('data', (/** @type {LeadResponse} */ message) => {
        handle(message);
        if (message.joined) heart = setInterval(beat, millis(message.joined.heartbeatInterval));
        if (message.joined) beat();
        if (!message.joined && !message.alive) return;
        clearTimeout(watchdog);
        watchdog = setTimeout(silent, patience);
      });
      stream.write({ join: { ...join, claims: [...owned.values()] } });
    });
  } finally {
    stream.removeAllListeners('data');
    [heart, watchdog].forEach(clearTimeout);
  }
}

try {
  for (;;) {
    const stream = lead.lead();
    streams.push(stream);
    // `pause` throws the errors that last, such as MEMBER_REPLACED.
    await serve(stream).catch(pause);
  }
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
