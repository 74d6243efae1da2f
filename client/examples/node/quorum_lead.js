// A member of a Lead group, on plain stubs. Copy this file beside quorum_log.js.
// @ts-check

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';
import { connect, pause } from './quorum_log.js';

/**
 * The parts of lead.proto that this file uses.
 * @typedef {{partition: number, token: string}} Holding
 * @typedef {Holding & {producerId: string, producerEpoch: number, topicId?: string}} Grant
 * @typedef {{seconds?: string, nanos?: number}} Duration
 * @typedef {{topic: string, member: string, name?: string}} Join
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
/** @typedef {(grant: Grant, ended: AbortSignal) => Promise<void>} Work */

const RESTART_MS = 1_000;
/** @param {Duration} duration */
const millis = ({ seconds = '0', nanos = 0 }) => Number(seconds) * 1e3 + nanos / 1e6;

class Member {
  /** @type {Map<number, {grant: Grant, end: AbortController}>} */
  owned = new Map();
  /** @type {Stream[]} */
  streams = [];
  patience = 5_000;

  /**
   * @param {Join} join
   * @param {Work} work
   */
  constructor(join, work) {
    /** @type {Join & {instance: string, topicId?: string}} */
    this.join = { ...join, instance: String(randomBytes(8).readBigUInt64BE() | 1n) };
    this.work = work;
  }

  /** @param {Grant} grant */
  async own(grant) {
    const { partition, token } = grant;
    const shard = { grant, end: new AbortController() };
    const ended = new Promise((resolve) => shard.end.signal.addEventListener('abort', resolve));
    this.owned.get(partition)?.end.abort();
    this.owned.set(partition, shard);
    try {
      await this.work({ ...grant, topicId: this.join.topicId }, shard.end.signal);
      await ended;
    } catch (error) {
      console.error(`partition ${partition}:`, error instanceof Error ? error.message : error);
      await Promise.race([ended, sleep(RESTART_MS)]);
      shard.end.abort();
    }
    if (this.owned.get(partition) !== shard) return;
    this.owned.delete(partition);
    this.streams.at(-1)?.write({ release: { partitions: [{ partition, token }] } });
  }

  /** @param {Holding} holding */
  end({ partition, token }) {
    const shard = this.owned.get(partition);
    if (shard?.grant.token === token) shard.end.abort();
  }

  /** @param {LeadResponse} message */
  handle({ joined, standby, grant, revoke, lost }) {
    if (joined) {
      // A closed stream counts as the end of the member, unless a newer one has joined.
      this.streams.splice(0, this.streams.length - 1).forEach((old) => old.cancel());
      [this.join.topicId, this.patience] = [joined.topicId, millis(joined.timeout) / 3];
      const held = new Set(joined.claims?.map((claim) => claim.partition));
      this.owned.forEach((shard, partition) => held.has(partition) || shard.end.abort());
    }
    if (standby?.add) this.streams.at(-1)?.write({ ready: { partitions: standby.add } });
    for (const one of (revoke ?? lost)?.partitions ?? []) this.end(one);
    for (const one of grant?.partitions ?? []) this.own(one);
  }

  /**
   * Follows one stream until it fails or falls silent.
   * @param {Stream} stream
   */
  async serve(stream) {
    let number = 0;
    /** @type {(NodeJS.Timeout | undefined)[]} */
    let [heart, watchdog] = [];
    const beat = () => stream.write({ heartbeat: { number: (number += 1) } });
    this.streams.push(stream);
    try {
      await new Promise((resolve, reject) => {
        const silent = () => {
          stream.leave();
          reject({ code: grpc.status.UNAVAILABLE });
        };
        watchdog = setTimeout(silent, this.patience);
        stream.on('error', reject).on('status', resolve);
        stream.on('data', (/** @type {LeadResponse} */ message) => {
          this.handle(message);
          if (message.joined) heart = setInterval(beat, millis(message.joined.heartbeatInterval));
          if (message.joined) beat();
          if (!message.joined && !message.alive) return;
          clearTimeout(watchdog);
          watchdog = setTimeout(silent, this.patience);
        });
        const claims = [...this.owned.values()].map((shard) => shard.grant);
        stream.write({ join: { ...this.join, claims } });
      });
    } finally {
      stream.removeAllListeners('data');
      [heart, watchdog].forEach(clearTimeout);
    }
  }
}

/**
 * Joins a group, and calls `work` for each partition that this member gets. Its signal fires when
 * the partition is revoked or lost, and a revoked one is handed over once `work` has returned. If
 * `work` throws, the error is logged, and the partition is granted again after a second.
 *
 * Ends only with an error that lasts, such as MEMBER_REPLACED.
 * @param {string} nodes
 * @param {Join} join
 * @param {Work} work
 * @returns {Promise<never>}
 */
export async function lead(nodes, join, work) {
  const [stub, member] = [connect(nodes, 'LeadService'), new Member(join, work)];
  for (;;) await member.serve(stub.lead()).catch(pause);
}
