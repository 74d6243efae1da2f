// Functions that a program needs in addition to gRPC. connect makes a stub for all nodes, retry
// repeats a call until it is answered, commit writes keys once, follow reads a log without end, and
// watch streams keys. Copy this file into your program, and change it as you like.

import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const path = (name) => fileURLToPath(new URL(name, import.meta.url));
const files = ['admin.proto', 'commit.proto', 'key.proto', 'lead.proto', 'log.proto'];
const schemas = loadSync(files.map((name) => `quorum/v1/${name}`), {
  // A copy of this folder has the schemas in `proto`.
  includeDirs: [path('proto'), path('../../../proto')],
  enums: String,
  // Ids of producers with a name are above 2^53, and a JavaScript number cannot hold them.
  longs: String,
});
const services = grpc.loadPackageDefinition(schemas).quorum.v1;
const { CANCELLED, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE, UNIMPLEMENTED, UNKNOWN } = grpc.status;
// After these codes, another node may answer. Proxies send the last two when they lose a node.
const PASSING = [UNAVAILABLE, DEADLINE_EXCEEDED, INTERNAL, UNKNOWN];
// Methods that may arrive twice, in addition to stamped appends.
const REPEATABLE = /^(describe|get|initProducer|list|metadata|read)/i;
// A new connection gets at least this long for its handshake. The time doubles while none answers.
const [CONNECTION_MS, CONNECTION_MS_MAX] = [500, 8_000];
// A stream asks for a message every second, and leaves a node that sends none for so long.
const SILENCE_MS = 3_000;
// A stub's further commits wait, because each needs a producer id that partitions must remember.
const COMMITS_MAX = 64;
// Unless an attempt is in doubt, these mean that another writer has used the producer id.
const ID_IS_TAKEN = ['PRODUCER_FENCED', 'OUT_OF_ORDER_SEQUENCE', 'UNKNOWN_PRODUCER'];

/** The folder has ca.crt, and for a client with a certificate also tls.key and tls.crt. */
function credentials(folder, tokenFile) {
  if (!folder && tokenFile) throw new Error('a token needs TLS; set QUORUM_TLS_DIR');
  if (!folder) return grpc.credentials.createInsecure();
  const names = ['ca.crt', ...(existsSync(`${folder}/tls.crt`) ? ['tls.key', 'tls.crt'] : [])];
  const tls = grpc.credentials.createSsl(...names.map((name) => readFileSync(`${folder}/${name}`)));
  if (!tokenFile) return tls;
  // The file is read for each call, because Kubernetes replaces a token before it expires.
  const header = async () => {
    const metadata = new grpc.Metadata();
    metadata.set('authorization', `Bearer ${(await readFile(tokenFile, 'utf8')).trim()}`);
    return metadata;
  };
  const token = grpc.credentials.createFromMetadataGenerator((_, give) => {
    // With the default code, UNKNOWN, the call would be repeated without end.
    const fail = (error) => give(Object.assign(error, { code: grpc.status.UNAUTHENTICATED }));
    header().then((metadata) => give(null, metadata), fail);
  });
  return grpc.credentials.combineChannelCredentials(tls, token);
}

/**
 * Returns a stub for all nodes, which begins with the first of "HOST:PORT,HOST:PORT". It calls one
 * node until that fails, and then the next. Round robin would keep returning to a node that is
 * frozen, or cut off from its peers. `call.leave()` moves on from the node of a silent call.
 * QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster.
 */
export function connect(nodes, service = 'LogService') {
  const { QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME, QUORUM_TOKEN_FILE } = process.env;
  const security = credentials(QUORUM_TLS_DIR, QUORUM_TOKEN_FILE);
  const dial = (address) => {
    // gRPC would look such a name up without end.
    if (!/:\d+$/.test(address)) {
      throw new Error(`'${address}' is not a node address; use HOST:PORT`);
    }
    return new grpc.Channel(address, security, {
      // The certificates of all nodes have this name.
      'grpc.ssl_target_name_override': QUORUM_TLS_SERVER_NAME || 'quorum',
      // If a node hangs, even a call without a deadline fails after 15 seconds.
      'grpc.keepalive_time_ms': 10_000,
      'grpc.keepalive_timeout_ms': 5_000,
      // By default, gRPC tries an address that was dead for long only every two minutes.
      'grpc.max_reconnect_backoff_ms': 1_000,
      'grpc.dns_min_time_between_resolutions_ms': 1_000,
      // A new channel would otherwise share the connection of the one that it replaces.
      'grpc.use_local_subchannel_pool': 1,
    });
  };
  const open = (address) => ({ address, channel: dial(address), at: performance.now(), calls: 0 });
  const links = nodes.split(',').map(open);
  let [current, connectionMs, closed] = [0, CONNECTION_MS, false];
  const route = (properties) => {
    const [node, link, call] = [current, links[current], properties.call];
    const closeIfUnused = () => link !== links[node] && link.calls === 0 && link.channel.close();
    call.leave = () => {
      if (closed || link !== links[node]) return;
      // Many calls may fail at one node. Only the first moves on.
      if (current === node) current = (node + 1) % links.length;
      if (performance.now() - link.at < connectionMs) return;
      // A load balancer may choose another node for a new connection.
      links[node] = open(link.address);
      connectionMs = Math.min(2 * connectionMs, CONNECTION_MS_MAX);
      closeIfUnused();
    };
    link.calls += 1;
    call.on('metadata', () => (connectionMs = CONNECTION_MS));
    call.on('status', ({ code }) => {
      if (PASSING.includes(code)) call.leave();
      link.calls -= 1;
      closeIfUnused();
    });
    return { ...properties, channel: link.channel };
  };
  // The stub's own channel carries no call, and connects only for waitForReady.
  const own = open(links[0].address);
  const options = { channelOverride: own.channel, callInvocationTransformer: route };
  const stubOf = (name) => new services[name](nodes, security, options);
  const stub = stubOf(service);
  const needed = ['AdminService', 'LogService', 'CommitService', 'KeyService'];
  stub.committer = new Committer(...needed.map(stubOf));
  stub.close = () => {
    closed = true;
    [own, ...links].forEach((link) => link.channel.close());
  };
  return stub;
}

function errorInfo(error) {
  const [bytes] = error.metadata?.get('grpc-status-details-bin') ?? [];
  const details = (bytes && schemas['google.rpc.Status'].deserialize(bytes).details) ?? [];
  return details
    .filter((detail) => detail.type_url.endsWith('/google.rpc.ErrorInfo'))
    .map((detail) => schemas['google.rpc.ErrorInfo'].deserialize(detail.value))
    .find((info) => info.domain === 'quorum.v1');
}

/** Returns why a node refused a call, such as "THROTTLED", or undefined for any other error. */
export function reason(error) {
  return errorInfo(error)?.reason;
}

/** Waits if the same call may succeed a moment later. Throws every other error again. */
export async function pause(error) {
  // gRPC cancels a call that reaches a node in the last moment of its stop.
  const lost = [CANCELLED, ...PASSING].includes(error.code);
  // A message that is too large has the same code as these, and stays too large.
  const busy = ['THROTTLED', 'STORAGE_FULL'].includes(reason(error));
  const malformed = error.details?.startsWith('Request message serialization failure');
  if (malformed || (!lost && !busy)) throw error;
  await sleep(100);
}

function mayRepeat(method, request) {
  if (/^append$/i.test(method)) return Boolean(request.producer);
  if (!/^appendBatch$/i.test(method)) return REPEATABLE.test(method);
  return !request.topics?.some((topic) => topic.partitions?.some((part) => !part.producer));
}

/** Short attempts leave a bad node soon. They grow, so that a slow call succeeds too. */
function attemptOptions(began) {
  return { deadline: Date.now() + Math.max(1_000, (performance.now() - began) / 4) };
}

/**
 * Sends a read, initProducer or an append with a producer's stamp until it is answered or fails for
 * good. Any other request, such as a put, gets one attempt with no deadline: a second one could
 * write twice, or fail its condition because the first has won. Set `idempotent` if neither
 * matters, and otherwise use `commit`.
 */
export async function retry(log, method, request, { idempotent = false } = {}) {
  const attempt = promisify(log[method]).bind(log, request);
  if (!idempotent && !mayRepeat(method, request)) return attempt();
  const began = performance.now();
  for (;;) {
    try {
      return await attempt(attemptOptions(began));
    } catch (error) {
      await pause(error);
    }
  }
}

/**
 * Sends a TxnRequest of KeyService until it is answered or fails for good, and returns the
 * TxnResponse. The write commits at most once, whichever nodes fail. Any stub of `connect` will do.
 *
 * An error has the field `outcome`. With "refused", as after CONDITION_FAILED, nothing was written.
 * With "unknown", read the keys before you write them again.
 */
export function commit(stub, txn) {
  return stub.committer.commit(txn);
}

/** The rules of commit.proto. A slot keeps a producer id, for one write at a time. */
class Committer {
  free = Array.from({ length: COMMITS_MAX }, () => ({}));
  waiting = [];
  topicIds = new Map();

  constructor(admin, log, commits, keys) {
    Object.assign(this, { admin, log, keys, send: promisify(commits.commit).bind(commits) });
  }

  async commit(txn) {
    const slot = this.free.pop() ?? (await new Promise((give) => this.waiting.push(give)));
    try {
      for (;;) {
        try {
          return await this.deliver(await this.stamp(txn, slot), slot);
        } catch (error) {
          // A lookup writes nothing. Only a write that is refused may get another stamp.
          if ((error.outcome ??= 'refused') !== 'refused') throw error;
          if (ID_IS_TAKEN.includes(reason(error))) delete slot.id;
          else if (reason(error) === 'TOPIC_REPLACED' && !txn.topicId) this.topicIds.clear();
          else throw error;
        }
      }
    } finally {
      if (this.waiting.length > 0) this.waiting.shift()(slot);
      else this.free.push(slot);
    }
  }

  async stamp(txn, slot) {
    let topicId = txn.topicId || this.topicIds.get(txn.topic);
    if (topicId === undefined) {
      ({ topicId } = (await retry(this.admin, 'describeTopic', { name: txn.topic })).topic);
      this.topicIds.set(txn.topic, topicId);
    }
    if (slot.id === undefined || slot.counter === 2 ** 31 - 1) {
      [slot.id, slot.counter] = [(await retry(this.log, 'initProducer', {})).producerId, 0];
    }
    const producer = { producerId: slot.id, producerEpoch: ++slot.counter, baseSequence: 0 };
    return { txn: { ...txn, topicId }, producer, retry: false };
  }

  /** Repeats one request. Its `retry` says whether an attempt is in doubt. */
  async deliver(request, slot) {
    const began = performance.now();
    let answer;
    while (!answer) {
      try {
        answer = await this.send(request, attemptOptions(began));
      } catch (error) {
        if (!request.retry && error.code === UNIMPLEMENTED) return this.deliverPlain(request.txn);
        const { reason, metadata } = errorInfo(error) ?? {};
        request.retry ||= metadata?.outcome !== 'refused';
        // A failed condition also settles all earlier attempts.
        error.outcome = request.retry && reason !== 'CONDITION_FAILED' ? 'unknown' : 'refused';
        if (metadata?.final === 'true') throw error;
        await pause(error);
      }
    }
    if (request.retry || !answer.duplicate) return answer.txn;
    delete slot.id;
    const text = 'a proxy has repeated the write, or another writer has its producer id';
    throw Object.assign(new Error(`${text}; read the keys`), { outcome: 'unknown' });
  }

  /** A caller with ACL entries only for a prefix has no Commit. Only a refusal is repeated. */
  async deliverPlain(txn) {
    for (;;) {
      try {
        return await retry(this.keys, 'txn', txn);
      } catch (error) {
        const { reason, metadata } = errorInfo(error) ?? {};
        const refused = metadata?.outcome === 'refused' || reason === 'CONDITION_FAILED';
        error.outcome = refused ? 'refused' : 'unknown';
        if (!refused) throw error;
        await pause(error);
      }
    }
  }
}

/** Yields the messages of one stream. Fails if the node sends none for `patience.millis`. */
async function* messages(stub, method, request, patience) {
  const stream = stub[method]({ ...request, progressInterval: { seconds: 1 } });
  const giveUp = () => {
    // On a slow link, one large message may need longer.
    patience.millis *= 2;
    stream.leave?.();
    stream.cancel();
  };
  let watchdog = setTimeout(giveUp, patience.millis);
  try {
    for await (const message of stream) {
      clearTimeout(watchdog);
      if (message.progress?.caughtUp || message.synced) patience.millis = SILENCE_MS;
      yield message;
      watchdog = setTimeout(giveUp, patience.millis);
    }
  } finally {
    clearTimeout(watchdog);
    stream.cancel();
  }
}

/** Yields the messages of one Tail. Fails if its node is silent. */
export function tail(log, request) {
  return messages(log, 'tail', request, (log.patience ??= { millis: SILENCE_MS }));
}

/** Yields the messages of one Watch of KeyService. Fails if its node is silent. */
export function watch(keys, request) {
  return messages(keys, 'watch', request, (keys.patience ??= { millis: SILENCE_MS }));
}

/**
 * Yields [offset, record] for each committed record, in order, without a gap or a repeat. Continues
 * when a node fails. At the end of the log it waits for new records.
 *
 * If a snapshot of records has replaced the next record, as after a compaction, it calls onReset
 * and starts over with the records of the snapshot. onReset must discard all state.
 *
 * Throws an error if the log no longer has the next record in any other case, if it ends before
 * `offset`, if the topic is restored or created again, or if a recovery from a lost majority gives
 * up records that were yielded (RECORDS_LOST).
 */
export async function* follow(log, topic, partition, offset = 0, topicId, lastEpoch, onReset) {
  if (Number(offset) > 0) {
    // A Tail would wait for an offset beyond the end, and skip the records below it. This Read
    // returns no records, and its high watermark is linearizable.
    const read = { topic, partition, topicId, offset: String(2n ** 62n - 1n) };
    const { highWatermark } = await retry(log, 'read', read);
    if (Number(offset) > Number(highWatermark)) {
      throw new Error(`offset ${offset} is beyond the end of the log, which is ${highWatermark}`);
    }
  }
  const withRecords = ['SNAPSHOT_KIND_COMPACTED', 'SNAPSHOT_KIND_RESTORED'];
  const patience = { millis: SILENCE_MS };
  let yielded = [Number(offset), lastEpoch];
  for (;;) {
    const request = { topic, partition, offset, topicId, lastEpoch };
    // A snapshot waits here until it is whole, because the next node may have another one.
    let batches = [];
    try {
      for await (const message of messages(log, 'tail', request, patience)) {
        const { progress, records, reset, snapshotPiece, snapshotEnd } = message;
        topicId ??= progress?.topicId;
        if (reset || snapshotPiece) {
          if (!onReset || !withRecords.includes(reset?.kind)) {
            throw new Error(`the log no longer has offset ${offset}`);
          }
          batches = [];
        }
        for (const batch of records?.batches ?? []) batches.push(batch);
        const next = (records ?? progress ?? snapshotEnd)?.nextOffset;
        if (next === undefined) continue;
        if (snapshotEnd) onReset();
        for (const batch of batches.splice(0)) {
          for (const record of batch.records ?? []) {
            const at = Number(batch.baseOffset) + (record.offsetDelta ?? 0);
            yield [at, record];
            yielded = [at + 1, batch.leaderEpoch];
          }
        }
        [offset, lastEpoch] = [next, message.lastEpoch];
        if (snapshotEnd) yielded = [Number(offset), lastEpoch];
      }
      await sleep(100);
    } catch (error) {
      // The lost records may all be the system's own, such as those of elections.
      if (reason(error) === 'RECORDS_LOST' && yielded[0] < offset) [offset, lastEpoch] = yielded;
      else await pause(error);
    }
  }
}
