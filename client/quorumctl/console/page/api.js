// The answers of `quorumctl console`. Messages of the schemas come in protobuf's JSON, so their
// 64-bit integers are strings, and a duration is such as "1.5s".

/**
 * @typedef {object} State One look at the cluster.
 * @property {Cluster} cluster
 * @property {{nodeId: number, report?: Report, error?: string}[]} nodes
 * @property {string} verdict As in `quorumctl doctor -o json`.
 * @property {Finding[]} findings The worst first.
 * @property {Inspection} [inspection] Absent while the costly checks have no recent result.
 * @property {Topic[]} [topics] Absent if the partitions could not be read.
 * @property {KeyUsage[]} [keys] Those nearest to a limit first.
 * @property {Move[]} moves The first of them.
 * @property {number} moveCount
 * @property {string} connection The options that name this cluster, each after a blank.
 *
 * @typedef {object} Cluster DescribeClusterResponse.
 * @property {string} clusterId
 * @property {number} [controllerId]
 * @property {ClusterNode[]} nodes
 *
 * @typedef {object} ClusterNode
 * @property {number} nodeId
 * @property {boolean} [live]
 * @property {string} rack
 * @property {string} softwareVersion
 * @property {boolean} draining
 * @property {boolean} drained
 * @property {number} [replicaCount]
 * @property {string} holdReason
 * @property {{listener: string, address: string}[]} endpoints
 *
 * @typedef {{boundSeconds: number[], counts: string[]}} Histogram
 *
 * @typedef {object} Report DescribeNodeResponse.
 * @property {string} time
 * @property {string} startTime
 * @property {string[]} notReadyReasons
 * @property {Disk} [disk]
 * @property {Histogram} [appendTimes]
 * @property {string} [appendedRecordCount]
 * @property {string} [appendedBytes]
 * @property {string} [leadingReplicaCount]
 * @property {{nodeId: number, reached?: boolean}[]} peers
 * @property {{expireTime: string}[]} certificates
 *
 * @typedef {object} Disk
 * @property {string} [sizeBytes]
 * @property {string} [freeBytes]
 * @property {string} room
 * @property {Histogram} [syncTimes]
 * @property {Histogram} [recentSyncTimes]
 *
 * @typedef {object} Finding A result of the checks of `quorumctl doctor`.
 * @property {string} severity
 * @property {string} check
 * @property {string} summary
 * @property {string} advice
 * @property {string} command
 * @property {string} heading Of the troubleshooting page.
 * @property {number[]} nodeIds
 * @property {string[]} partitions The first of them.
 *
 * @typedef {object} Topic
 * @property {string} name
 * @property {string[]} states By partition, as `quorumctl status` names them.
 * @property {number[]} leaders By partition; 0 if there is none.
 * @property {string} [sizeBytes] Logs and snapshots of one replica; absent if unknown.
 * @property {boolean} [sizeEstimated]
 *
 * @typedef {object} KeyUsage The keys of a topic that the nodes have in memory.
 * @property {string} topic
 * @property {string} keyCount
 * @property {string} sizeBytes
 * @property {string} leaseCount
 * @property {string} watcherCount
 * @property {Limit} nearestLimit Of the limits other than tenant.bytes.
 * @property {Limit} [tenantLimit]
 *
 * @typedef {{ratio: number, text: string}} Limit
 *
 * @typedef {object} Tenant
 * @property {string} topic
 * @property {Bytes} name Empty for the keys without a slash.
 * @property {string} keyCount
 * @property {string} sizeBytes
 * @property {string} limitBytes "0" without a limit.
 *
 * @typedef {{entries: {key: Bytes, value: Bytes}[], command: string}} TenantKeys
 *
 * @typedef {{partition: string, route: string, reason: string, wait: string}} Move
 *
 * @typedef {object} Quorum DescribeQuorumResponse.Partition.
 * @property {number} [leaderId]
 * @property {string} [leaderEpoch]
 * @property {string} [highWatermark]
 * @property {string} [logStartOffset]
 * @property {string} [logEndOffset]
 * @property {string} [logBytes]
 * @property {boolean} logBytesEstimated
 * @property {Replica[]} currentVoters
 * @property {Replica[]} observers
 * @property {{nodeId: number}[]} targetReplicas
 * @property {{kind: string, endOffset: string, size: string}} [image]
 * @property {boolean} stale
 * @property {boolean} moving
 * @property {string} moveReason
 * @property {{text: string}} [planWait]
 * @property {string} alarm
 *
 * @typedef {object} Replica
 * @property {number} nodeId
 * @property {string} role
 * @property {string} soundness
 * @property {string} [logEndOffset]
 * @property {string} [lastFetchAge]
 *
 * @typedef {{topicId: string, state: string, quorum: Quorum}} Partition
 *
 * @typedef {{size: number, head: string}} Bytes `head` is the first of them, in base64.
 *
 * @typedef {object} LogRecord
 * @property {string} offset
 * @property {string} timestampMs
 * @property {Bytes} [key]
 * @property {Bytes} [value] Absent in a tombstone.
 * @property {{name: Bytes, value?: Bytes}[]} headers The first of them.
 * @property {number} headerCount
 *
 * @typedef {object} Owners The message of that name.
 * @property {Member[]} members
 * @property {number[]} unowned
 * @property {string[]} groups
 *
 * @typedef {object} Member
 * @property {string} member
 * @property {string} address
 * @property {{partition: number}[]} partitions
 * @property {number[]} standby
 * @property {boolean} disconnected
 * @property {boolean} leaving
 *
 * @typedef {object} Inspection The last result of the checks that are too costly for each poll.
 * @property {number} takenMs
 * @property {Tenant[]} tenants By topic, the largest first.
 * @property {GroupLag[]} groups
 * @property {string[]} unsearched The topics that may be groups, but have not answered.
 *
 * @typedef {object} GroupLag As in `quorumctl lag -o json`.
 * @property {string} group
 * @property {string} topic
 * @property {PartitionLag[]} partitions
 * @property {boolean} ownersKnown
 *
 * @typedef {object} PartitionLag
 * @property {number} partition
 * @property {string} state Without progress, "behind" becomes "stuck" or "unowned".
 * @property {string} [behind]
 * @property {string} [unreadOffset] Of the first unread record, if there is one.
 * @property {string} [ageMs] Of that record.
 * @property {string} [reason] Why the state is gone or unknown.
 * @property {string} [owner]
 *
 * @typedef {{topic: string, index: number}} PartitionName
 */

/**
 * @template T
 * @typedef {object} Answer It has a value or an error.
 * @property {T} [value]
 * @property {string} [error]
 * @property {boolean} [denied] True if the caller lacks a grant. Absent if no node was called.
 */

// The program ends each of its calls to the cluster long before this.
const ANSWER_MS_MAX = 60_000;

/**
 * @param {string} path
 * @param {Record<string, string>} query
 * @returns {Promise<Answer<any>>}
 */
async function ask(path, query) {
  try {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const answer = await fetch(`${path}?${new URLSearchParams(query)}`, { signal });
    if (!answer.ok) return { error: (await answer.text()).trim() };
    return await answer.json();
  } catch {
    return { error: 'quorumctl console does not answer. Start it, and open its new address.' };
  }
}

/** @type {() => Promise<Answer<State>>} */
export const askState = () => ask('state', {});

/** @type {(partition: string) => Promise<Answer<Partition>>} */
export const askPartition = (partition) => ask('partition', { partition });

/** @type {(partition: string, start: bigint, end: bigint) => Promise<Answer<LogRecord[]>>} */
export const askRecords = (partition, start, end) =>
  ask('records', { partition, start: `${start}`, end: `${end}` });

/** @type {(topic: string, group: string) => Promise<Answer<Owners>>} */
export const askOwners = (topic, group) => ask('owners', { topic, group });

/** @type {(topic: string, tenant: string) => Promise<Answer<TenantKeys>>} In base64. */
export const askKeys = (topic, tenant) => ask('keys', { topic, tenant });
