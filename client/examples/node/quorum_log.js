// Three functions that a program needs in addition to gRPC. connect makes a channel to all nodes,
// retry repeats a call until it is answered, and follow reads a log without end. Copy this file
// into your program, and change it as you like.

import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const path = (name) => fileURLToPath(new URL(name, import.meta.url));
const schemas = loadSync(['quorum/v1/log.proto', 'quorum/v1/lead.proto'], {
  includeDirs: [path('../../../proto')],
  // Ids of producers with a name are above 2^53, and a JavaScript number cannot hold them.
  longs: String,
});
const services = grpc.loadPackageDefinition(schemas).quorum.v1;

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
    header().then((metadata) => give(null, metadata), give);
  });
  return grpc.credentials.combineChannelCredentials(tls, token);
}

/**
 * Returns a stub for all nodes. Their addresses are numeric: "HOST:PORT,HOST:PORT".
 * QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster.
 */
export function connect(nodes, service = 'LogService') {
  const { QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME, QUORUM_TOKEN_FILE } = process.env;
  return new services[service](`ipv4:${nodes}`, credentials(QUORUM_TLS_DIR, QUORUM_TOKEN_FILE), {
    'grpc.service_config': readFileSync(path('../../service_config.json'), 'utf8'),
    // gRPC checks one name for all addresses of a channel.
    'grpc.ssl_target_name_override': QUORUM_TLS_SERVER_NAME || 'quorum',
    // If a node hangs, calls to it fail after 15 seconds, so that they can go to another node.
    'grpc.keepalive_time_ms': 10_000,
    'grpc.keepalive_timeout_ms': 5_000,
    // By default, gRPC tries an address that was dead for long only every two minutes.
    'grpc.max_reconnect_backoff_ms': 1_000,
  });
}

/** Returns why a node refused a call, such as "THROTTLED", or undefined for any other error. */
export function reason(error) {
  const [bytes] = error.metadata?.get('grpc-status-details-bin') ?? [];
  const details = (bytes && schemas['google.rpc.Status'].deserialize(bytes).details) ?? [];
  return details
    .filter((detail) => detail.type_url.endsWith('/google.rpc.ErrorInfo'))
    .map((detail) => schemas['google.rpc.ErrorInfo'].deserialize(detail.value))
    .find((info) => info.domain === 'quorum.v1')?.reason;
}

/** Waits if the same call may succeed a moment later. Throws every other error again. */
export async function pause(error) {
  // gRPC cancels a call that reaches a node in the last moment of its stop.
  const { CANCELLED, DEADLINE_EXCEEDED, UNAVAILABLE } = grpc.status;
  const lost = [CANCELLED, DEADLINE_EXCEEDED, UNAVAILABLE].includes(error.code);
  // A message that is too large has the same code as these, and stays too large.
  const busy = ['THROTTLED', 'STORAGE_FULL'].includes(reason(error));
  if (!lost && !busy) throw error;
  await sleep(100);
}

/**
 * Sends a request until it is answered or fails for good. The request must be one that may arrive
 * twice: a read, initProducer, or an append with a producer's stamp.
 */
export async function retry(log, method, request) {
  for (;;) {
    try {
      return await new Promise((resolve, reject) => {
        log[method](request, (error, answer) => (error ? reject(error) : resolve(answer)));
      });
    } catch (error) {
      await pause(error);
    }
  }
}

/**
 * Yields [offset, record] for each committed record, in order, without a gap or a repeat. Continues
 * when a node fails. At the end of the log it waits for new records. Throws an error if the log no
 * longer has the next record, if the topic is restored or created again, or if a recovery from a
 * lost majority gives up records that were yielded (RECORDS_LOST).
 */
export async function* follow(log, topic, partition, offset = 0, topicId, lastEpoch) {
  let yielded = [Number(offset), lastEpoch];
  for (;;) {
    const stream = log.tail({ topic, partition, offset, topicId, lastEpoch });
    try {
      for await (const { progress, records, reset, lastEpoch: epoch } of stream) {
        topicId ??= progress?.topicId;
        if (reset) throw new Error(`the log no longer has offset ${offset}`);
        for (const batch of records?.batches ?? []) {
          for (const record of batch.records) {
            const at = Number(batch.baseOffset) + (record.offsetDelta ?? 0);
            yield [at, record];
            yielded = [at + 1, batch.leaderEpoch];
          }
        }
        const next = records?.nextOffset ?? progress?.nextOffset;
        if (next !== undefined) [offset, lastEpoch] = [next, epoch];
      }
    } catch (error) {
      // The lost records may all be the system's own, such as those of elections.
      if (reason(error) === 'RECORDS_LOST' && yielded[0] < offset) [offset, lastEpoch] = yielded;
      else await pause(error);
    } finally {
      stream.cancel();
    }
  }
}
