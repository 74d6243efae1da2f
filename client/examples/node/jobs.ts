// Four jobs that call Quorum through generated stubs. docs/stubs.md explains their rules.

import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as grpc from '@grpc/grpc-js';
import type { Duration } from './gen/google/protobuf/duration.ts';
import { RetryInfo } from './gen/google/rpc/error_details.ts';
import { Status } from './gen/google/rpc/status.ts';
import * as kv from './gen/quorum/v1/key.ts';
import * as log from './gen/quorum/v1/log.ts';

const USAGE = `usage: jobs.ts append NODES TOPIC PARTITIONS
       jobs.ts worker NODES TOPIC GROUP MEMBER
       jobs.ts lock NODES TOPIC KEY TTL_SECONDS STEPS
       jobs.ts mirror NODES TOPIC PREFIX`;

// --- The loop over the nodes ---

// A node that is silent for so long may be frozen, or cut off from its peers.
const SILENCE_MS = 3_000;
const { CANCELLED, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE, UNKNOWN } = grpc.status;
const PASSING = [CANCELLED, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE, UNKNOWN];

type Node = { log: log.LogServiceClient; kv: kv.KeyServiceClient };
type Attempt<T> = [grpc.Metadata, grpc.CallOptions, (error: Error | null, answer: T) => void];

/** The first node gets all calls until one fails. */
const nodes: Node[] = [];

const millis = (time?: Duration) => (time ? Number(time.seconds) * 1e3 + time.nanos / 1e6 : 0);

/** Reads the same variables as quorumctl, but the certificates only once. */
function credentials(): grpc.ChannelCredentials {
  const { QUORUM_TLS_DIR: folder, QUORUM_TOKEN_FILE: tokenFile } = process.env;
  if (!folder && tokenFile) throw new Error('a token needs TLS; set QUORUM_TLS_DIR');
  if (!folder) return grpc.credentials.createInsecure();
  const names = ['ca.crt', ...(existsSync(`${folder}/tls.crt`) ? ['tls.key', 'tls.crt'] : [])];
  const tls = grpc.credentials.createSsl(...names.map((name) => readFileSync(`${folder}/${name}`)));
  if (!tokenFile) return tls;
  // The file is read for each call, because Kubernetes replaces a token before it expires.
  const token = grpc.credentials.createFromMetadataGenerator((_, give) => {
    const metadata = new grpc.Metadata();
    try {
      metadata.set('authorization', `Bearer ${readFileSync(tokenFile, 'utf8').trim()}`);
      give(null, metadata);
    } catch (error) {
      // The default code, UNKNOWN, would be retried without end.
      give(Object.assign(error as Error, { code: grpc.status.UNAUTHENTICATED }));
    }
  });
  return grpc.credentials.combineChannelCredentials(tls, token);
}

function dial(address: string): Node {
  // gRPC would look such a name up without end.
  if (!/:\d+$/.test(address)) throw new Error(`'${address}' is no node address; use HOST:PORT`);
  const target = [address, credentials(), {
    'grpc.ssl_target_name_override': process.env.QUORUM_TLS_SERVER_NAME || 'quorum',
    'grpc.keepalive_time_ms': 10_000,
    // By default, gRPC tries a node that was down for long only every two minutes.
    'grpc.max_reconnect_backoff_ms': 1_000,
    'grpc.dns_min_time_between_resolutions_ms': 1_000,
  }] as const;
  return { log: new log.LogServiceClient(...target), kv: new kv.KeyServiceClient(...target) };
}

/** The rule for retries: pauses and moves to the next node, or throws an error that is final. */
async function leave(node: Node, error: unknown): Promise<void> {
  const { code, metadata } = error as grpc.ServiceError;
  const [bytes] = metadata?.get('grpc-status-details-bin') ?? [];
  const details = bytes ? Status.decode(bytes as Buffer).details : [];
  const retry = details.find(({ typeUrl }) => typeUrl.endsWith('/google.rpc.RetryInfo'));
  if (!retry && !PASSING.includes(code)) throw error;
  // Of several calls that fail at one node, only the first moves on.
  if (nodes[0] === node) nodes.push(...nodes.splice(0, 1));
  await sleep(retry ? millis(RetryInfo.decode(retry.value).retryDelay) : 100);
}

/** Repeats a request until it is answered. Also returns when the last attempt was sent. */
async function call<T>(deadlineMs: number, method: (node: Node, attempt: Attempt<T>) => void) {
  for (;;) {
    const [node, sent] = [nodes[0], performance.now()];
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const done: Attempt<T>[2] = (error, answer) => (error ? reject(error) : resolve(answer));
    method(node, [new grpc.Metadata(), { deadline: Date.now() + deadlineMs }, done]);
    try {
      return { ...(await promise), sent };
    } catch (error) {
      await leave(node, error);
    }
  }
}

/** Yields the messages of one stream after the other. Throws only an error that is final. */
async function* follow<T>(open: (node: Node) => grpc.ClientReadableStream<T>): AsyncGenerator<T> {
  for (;;) {
    const node = nodes[0];
    const stream = open(node);
    let silence = setTimeout(() => stream.cancel(), SILENCE_MS);
    try {
      for await (const message of stream) {
        clearTimeout(silence);
        yield message;
        silence = setTimeout(() => stream.cancel(), SILENCE_MS);
      }
      throw Object.assign(new Error('the stream has ended'), { code: UNAVAILABLE });
    } catch (error) {
      await leave(node, error);
    } finally {
      clearTimeout(silence);
      stream.cancel();
    }
  }
}

// --- Append ---

/** Appends each input line `KEY VALUE` exactly once, to the partition of its key. */
async function append(topic: string, partitions: string) {
  const { producerId } = await call<log.InitProducerResponse>(SILENCE_MS, (node, attempt) =>
    node.log.initProducer(log.InitProducerRequest.create(), ...attempt));
  let count = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    const [key, ...words] = line.split(' ');
    const request = log.AppendRequest.create({
      topic,
      partitionCount: Number(partitions),
      textRecords: [{ key, value: words.join(' ') }],
      // The log recognizes a repeat by this stamp, so each append needs its own.
      producer: { producerId, producerEpoch: count++, baseSequence: 0n },
    });
    const stored = await call<log.AppendResponse>(SILENCE_MS, (node, attempt) =>
      node.log.append(request, ...attempt));
    console.log(`appended ${stored.partition} ${stored.baseOffset}`);
  }
}

// --- Worker ---

/** Handles each record of the member's partitions at least once. */
async function worker(topic: string, group: string, member: string) {
  const lastAcks = new Map<number | undefined, string>();
  let resumeToken = '';
  let stream: ReturnType<log.LogServiceClient['consume']>;
  const send = (fields: log.DeepPartial<log.ConsumeRequest>) =>
    stream.write(log.ConsumeRequest.create(fields));
  const open = (node: Node) => {
    stream = node.log.consume();
    send({ topic, group, member, asText: true, resumeToken, acks: [...lastAcks.values()] });
    return stream;
  };
  for await (const response of follow<log.ConsumeResponse>(open)) {
    resumeToken = response.resumeToken || resumeToken;
    for (const { status } of response.problems) console.error(status?.message);
    for (const warning of response.warnings) console.error(warning);
    for (const batch of response.batches) {
      try {
        await handle(batch);
        lastAcks.set(batch.partition, batch.ack);
        send({ acks: [batch.ack] });
      } catch (error) {
        send({ failed: [{ ack: batch.ack, message: String(error) }] });
      }
    }
  }
}

/** Your code. After an error, the partition pauses, and its records come again. */
async function handle({ partition, token, textRecords }: log.ConsumeResponse_Batch) {
  for (const { offset, value } of textRecords) {
    if (value === undefined) throw new Error('not text');
    console.log(`record ${partition} ${offset} ${token} ${value}`);
  }
}

// --- Lock ---

/** Waits for the lock, and runs `work`. Ends the process before another holder can begin. */
async function lock(topic: string, key: string, seconds: string, steps: string) {
  const ttl = { seconds: BigInt(seconds), nanos: 0 };
  const request = kv.LockRequest.create({ topic, key, ttl, nonce: randomUUID() });
  const send = async () => {
    const answer = await call<kv.LockResponse>(millis(ttl) / 6, (node, attempt) =>
      node.kv.lock(request, ...attempt));
    request.ticket = answer.ticket;
    return answer;
  };
  let answer = await send();
  while (!answer.held) answer = await send();
  const working = work(topic, key, answer.held, Number(steps));
  const ended = Promise.allSettled([working]);
  for (;;) {
    const after = (ms: number) => answer.sent + ms - performance.now();
    const expiry = setTimeout(fail, after(millis(answer.held.validFor)), 'the lock has expired');
    const done = await Promise.race([ended, sleep(after(millis(ttl) / 3))]);
    if (!done) answer = await send();
    clearTimeout(expiry);
    if (done) break;
    if (!answer.held) throw new Error('the lock is lost');
  }
  request.release = true;
  // If no node answers, the lock expires by itself.
  await Promise.race([send(), sleep(SILENCE_MS)]);
  await working;
}

/** Your code. Each step sets the key `KEY/STEP`, but only while this hold lasts. */
async function work(topic: string, key: string, held: kv.LockResponse_Held, steps: number) {
  const token = `${held.leaderEpoch} ${held.offset}`;
  console.log(`held ${token}`);
  for (let step = 0; step < steps; step++) {
    // A repeat of this write is harmless, even a late one, because no other step has its key.
    const puts = [{ key: `${key}/${step}`, value: token }];
    const txn = kv.TxnRequest.create({ topic, conditions: [{ key, ifValue: held.value }], puts });
    await call<kv.TxnResponse>(SILENCE_MS, (node, attempt) => node.kv.txn(txn, ...attempt));
    await sleep(500);
  }
}

// --- Mirror ---

/** Keeps the keys with a prefix in a map, and prints it after each change. */
async function mirror(topic: string, prefix: string) {
  const progressInterval = { seconds: 1n };
  const request = kv.WatchRequest.create({ topic, prefix, progressInterval, binary: true });
  // Its keys are in hex, because a Map compares Buffers by identity.
  const rows = new Map<string, kv.KeyEntry>();
  let synced = false;
  const open = (node: Node) => {
    synced = false;
    return node.kv.watch(request);
  };
  for await (const response of follow(open)) {
    if (response.reset) rows.clear();
    synced = response.synced || (synced && !response.reset);
    for (const entry of response.entries) {
      const key = entry.binaryKey!.toString('hex');
      if (entry.deleted) rows.delete(key);
      else rows.set(key, entry);
    }
    request.resumeToken = response.resumeToken;
    if (synced && (response.synced || response.entries.length > 0)) {
      const sorted = [...rows].toSorted(([a], [b]) => (a < b ? -1 : 1));
      console.log('map', ...sorted.map(([, row]) => `${row.binaryKey}=${row.binaryValue}`));
    }
  }
}

// --- The command line ---

function fail(error: unknown): never {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}

const [name, addresses, ...words] = process.argv.slice(2);
const jobs: ((...words: string[]) => Promise<void>)[] = [append, worker, lock, mirror];
const job = jobs.find((one) => one.name === name && one.length === words.length) ?? fail(USAGE);
try {
  nodes.push(...addresses.split(',').map(dial));
  await job(...words);
} catch (error) {
  fail(error);
}
process.exit();
