#include "service/server/cli/flags.h"

#include <gflags/gflags.h>
#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/base/net/address.h"
#include "service/base/tls/peer_names.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/flag_variables.h"
#include "service/server/cli/initial_voters.h"
#include "service/server/founding/mark.h"

namespace quorum::server {
namespace {

template <int64_t kLow, int64_t kHigh>
bool InRange(const char*, int64_t value) {
  return value >= kLow && value <= kHigh;
}

bool IsListenAddress(const char*, const std::string& text) {
  return ParseListenAddress(text).has_value();
}

bool IsListenAddressOrEmpty(const char*, const std::string& text) {
  return text.empty() || ParseListenAddress(text).has_value();
}

bool IsPodAddressOrEmpty(const char*, const std::string& text) {
  return text.empty() || ParsePodAddress(text).has_value();
}

bool IsFounderOrEmpty(const char*, const std::string& text) {
  return text.empty() || ParseFounder(text).has_value();
}

bool IsKubernetesNameOrEmpty(const char*, const std::string& text) {
  return text.empty() || IsKubernetesName(text);
}

bool IsHttpsUrlOrEmpty(const char*, const std::string& text) {
  return text.empty() || ParseHttpsUrl(text).has_value();
}

bool IsLogFormat(const char*, const std::string& text) { return text == "text" || text == "json"; }

bool IsAddressList(const char*, const std::string& text) {
  return ParseAddresses(text).has_value();
}

bool IsDirectoryIdOrEmpty(const char*, const std::string& text) {
  return text.empty() || DirectoryId::Parse(text).has_value();
}

bool IsPartitionOrEmpty(const char*, const std::string& text) {
  return text.empty() || ParsePartition(text).has_value();
}

bool IsDumpFormat(const char*, const std::string& text) {
  return absl::EqualsIgnoreCase(text, "text") || absl::EqualsIgnoreCase(text, "json");
}

bool IsRackOrEmpty(const char*, const std::string& text) {
  return text.size() <= 255 &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

bool IsPeerNamesOrEmpty(const char*, const std::string& text) {
  return text.empty() || tls::PeerNames::Parse(text).ok();
}

bool IsCertificateDemand(const char*, const std::string& text) {
  return text == "optional" || text == "required";
}

bool IsAccessMode(const char*, const std::string& text) {
  return text == "enforce" || text == "audit";
}

bool IsTlsMode(const char*, const std::string& text) {
  return text == "accept" || text == "dial" || text == "peers" || text == "all";
}

bool IsClusterIdOrEmpty(const char*, const std::string& text) { return text.size() <= 255; }

}  // namespace
}  // namespace quorum::server

// Defines a flag with a number. The help states the range that the validator checks.
#define QUORUM_NUMBER_FLAG(name, value, low, high, text)           \
  DEFINE_int64(name, value, text " Range [" #low ", " #high "]."); \
  DEFINE_validator(name, (&::quorum::server::InRange<int64_t{low}, int64_t{high}>))

// --- Identity of the node: every verb ---
DEFINE_string(
    data_dir, "",
    "[stable] The data directory. Only format and dev create it, in a folder that exists.");
DEFINE_string(
    cluster_id, "",
    "[stable] Name of the cluster, 1 to 255 bytes of printable UTF-8, the same on all its nodes. A "
    "node refuses a data directory that belongs to another cluster.");
DEFINE_validator(cluster_id, &quorum::server::IsClusterIdOrEmpty);
QUORUM_NUMBER_FLAG(node_id, 0, 0, 2147483647,
                   "[stable] Number of the node in its cluster, 1 or above. 0 means that it is "
                   "not set: format --join then leaves it to the cluster, which generates it at "
                   "the first start, and serve takes it from the data directory.");

// --- format ---
DEFINE_string(directory_id, "",
              "[stable] format: identity of the data directory, 8-4-4-4-12 hexadecimal digits. "
              "Default: drawn at random, because an empty disk must never look like the one that "
              "it replaces.");
DEFINE_validator(directory_id, &quorum::server::IsDirectoryIdOrEmpty);
DEFINE_string(initial_voters, "",
              "[stable] format: founds a new cluster with these voters, ID@HOST:PORT:DIRECTORY "
              "separated by commas. Use it only for the first start of a cluster. A node with a "
              "new disk in a running cluster must use --join.");
DEFINE_string(admin, "",
              "[stable] format: the first administrators of a new cluster, separated by commas, "
              "such as cn:admin. Give the same to all founders. Not with --join.");
DEFINE_string(admin_token_file, "",
              "[stable] format: a file with the output of `quorumctl token new`. Its holder is the "
              "first administrator token:admin. A founder keeps only the hash. Not with --join.");
DEFINE_bool(join, false, "[stable] format: the node joins a running cluster, with an empty log.");
DEFINE_bool(unprintable_cluster_id, false,
            "[advanced] format --join: takes a cluster id that is not printable, to join a "
            "cluster that an earlier release has founded with one.");
QUORUM_NUMBER_FLAG(lanes, 16, 1, 1024,
                   "[advanced] format: number of lanes of the cluster. It must be the same on "
                   "all nodes, and can never change. 16 leaves room for 16 shards per node; each "
                   "lane costs an idle connection with long polls between two nodes.");

// --- format by the founding rule ---
DEFINE_string(founder, "",
              "[stable] format: ID@HOST:PORT of the one node that may found the cluster. It does "
              "so only if no witness has met the cluster and there is no mark. All other nodes "
              "join. So every node may run the same command before each start.");
DEFINE_validator(founder, &quorum::server::IsFounderOrEmpty);
DEFINE_string(found_with, "",
              "[stable] format --founder: the --http-address of each witness, separated by commas. "
              "The founder waits until all have answered. Name the other first nodes.");
DEFINE_validator(found_with, &quorum::server::IsAddressList);
DEFINE_string(also_ask, "",
              "[stable] format --founder: further HTTP addresses, separated by commas. Each IP "
              "address of a name may prevent a founding, but its silence does not matter.");
DEFINE_validator(also_ask, &quorum::server::IsAddressList);
DEFINE_string(founding_mark, "",
              "[stable] format --founder: the name of a ConfigMap that the founder creates in its "
              "namespace. It prevents a second founding after all volumes are lost. Lower-case "
              "letters, digits, - and . only.");
DEFINE_validator(founding_mark, &quorum::server::IsKubernetesNameOrEmpty);
DEFINE_string(kube_api, "",
              "[stable] format --founding-mark: the apiserver, as https://HOST:PORT.");
DEFINE_validator(kube_api, &quorum::server::IsHttpsUrlOrEmpty);
DEFINE_string(kube_account_dir, "/var/run/secrets/kubernetes.io/serviceaccount",
              "[stable] format --founding-mark, serve --jwt-kube-api: the folder with the files "
              "token, ca.crt and namespace of the service account.");

// --- dump, verify ---
DEFINE_string(partition, "",
              "[stable] dump: the partition as TOPICID:INDEX; required for dump log. The catalog "
              "is 1:0. The last seven digits of a topic id are enough, so the first topic is 2.");
DEFINE_validator(partition, &quorum::server::IsPartitionOrEmpty);
QUORUM_NUMBER_FLAG(from_offset, 0, 0, 4611686018427387904,
                   "[stable] dump log: start with the batch that contains this offset.");
QUORUM_NUMBER_FLAG(max_batches, 1000, 1, 1000000000,
                   "[stable] dump log: the largest number of batches to print. The default keeps "
                   "a large log from flooding a terminal.");
DEFINE_bool(records, false, "[stable] dump log: also print the key and the value of each record.");
DEFINE_string(format, "text",
              "[stable] dump, verify: text (key=value) or json (one object per line).");
DEFINE_validator(format, &quorum::server::IsDumpFormat);

// --- recover ---
QUORUM_NUMBER_FLAG(accept_loss, 0, 0, 1000000000,
                   "[unsafe] recover apply: the number that quorumctl recover plan has printed. "
                   "It confirms that so many partitions may lose acknowledged records. recover "
                   "unfence: the number of voters whose refusal is overruled.");

// --- serve: addresses ---
DEFINE_string(
    listen_address, "127.0.0.1:7101",
    "[stable] HOST:PORT to which the gRPC server binds. By default only this machine "
    "can reach it, because a node without --tls-dir serves everybody. With --tls-dir this is the "
    "port for clients. dev takes port 0 for any free port.");
DEFINE_validator(listen_address, &quorum::server::IsListenAddress);
DEFINE_string(
    advertised_address, "",
    "[stable] HOST:PORT at which clients and other nodes reach this node. Default: the "
    "listen address. Required if that is 0.0.0.0 or [::]. An IPv6 address may lack its brackets.");
DEFINE_validator(advertised_address, &quorum::server::IsPodAddressOrEmpty);
DEFINE_string(bootstrap, "",
              "[stable] Addresses of other nodes, separated by commas. A node that joins finds "
              "its cluster through them. A founder knows the other founders already, and a "
              "node that restarts knows the addresses that the others had.");
DEFINE_validator(bootstrap, &quorum::server::IsAddressList);
DEFINE_string(http_address, "",
              "[stable] HOST:PORT of the pages /metrics, /livez, /readyz and /stoppable. "
              "Default: off, because everybody who can reach the port can read the pages.");
DEFINE_validator(http_address, &quorum::server::IsListenAddressOrEmpty);

QUORUM_NUMBER_FLAG(metrics_partitions_max, 100, 0, 10000,
                   "[stable] /metrics has rows for single partitions only if the node has no "
                   "more replicas than this. 100 replicas make 800 rows, which any Prometheus "
                   "can handle. Also the number of topics that get rows of their own.");

// --- serve: security ---
DEFINE_string(tls_dir, "",
              "[stable] A directory with tls.crt, tls.key and ca.crt, which the node reads again "
              "each second. It turns on TLS and grants, and the other flags of security need it. "
              "Default: the node serves everybody without TLS, on one port.");
DEFINE_string(peer_listen_address, "",
              "[stable] HOST:PORT of the port for other nodes. Required with --tls-dir. "
              "--bootstrap, --initial-voters and --founder then name these ports.");
DEFINE_validator(peer_listen_address, &quorum::server::IsListenAddressOrEmpty);
DEFINE_string(peer_advertised_address, "",
              "[stable] With --tls-dir: HOST:PORT at which other nodes reach this node. Default: "
              "--peer-listen-address. Required if that is 0.0.0.0 or [::].");
DEFINE_validator(peer_advertised_address, &quorum::server::IsPodAddressOrEmpty);
DEFINE_string(
    peer_names, "",
    "[stable] With --tls-dir: the URI or DNS names that make a certificate a node's, "
    "separated by commas. One {id} in a name stands for the node id, and a name without "
    "it fits every node. Default: urn:quorum:CLUSTER:node:{id},urn:quorum:CLUSTER:nodes.");
DEFINE_validator(peer_names, &quorum::server::IsPeerNamesOrEmpty);
DEFINE_string(client_tls_dir, "",
              "[stable] Another directory for the port of clients. Without a ca.crt there, that of "
              "--tls-dir counts. Default: --tls-dir.");
DEFINE_string(client_certificates, "optional",
              "[stable] With --tls-dir: optional or required. required refuses the handshake of a "
              "client without a certificate, and needs --tls-mode=all.");
DEFINE_validator(client_certificates, &quorum::server::IsCertificateDemand);
DEFINE_string(jwt_keys_file, "",
              "[stable] With --tls-dir: a JWKS file with the keys that sign the JWTs of clients. "
              "The node reads it again each second. Needs --jwt-issuer and --jwt-audience.");
DEFINE_string(jwt_kube_api, "",
              "[stable] In place of --jwt-keys-file: the apiserver of Kubernetes, as "
              "https://HOST:PORT. The node fetches the keys of its service accounts from there.");
DEFINE_validator(jwt_kube_api, &quorum::server::IsHttpsUrlOrEmpty);
DEFINE_string(jwt_issuer, "", "[stable] With --tls-dir: the claim iss that a JWT must have.");
DEFINE_string(jwt_audience, "",
              "[stable] With --tls-dir: the audience that the claim aud of a JWT must contain.");
DEFINE_string(access, "enforce",
              "[stable] With --tls-dir: enforce or audit. audit serves the calls that no grant "
              "allows, and logs them.");
DEFINE_validator(access, &quorum::server::IsAccessMode);
DEFINE_string(tls_mode, "all",
              "[stable] With --tls-dir: accept, dial, peers or all, the steps by which a running "
              "cluster moves to TLS. accept dials plaintext, and dial TLS; both take plaintext "
              "from everybody, and need --access=audit. peers takes it only from clients.");
DEFINE_validator(tls_mode, &quorum::server::IsTlsMode);
QUORUM_NUMBER_FLAG(connection_age_ms, 3600000, 100, 604800000,
                   "[advanced] With --tls-dir: a client must connect again after this time, "
                   "because only a handshake verifies its certificate. With an hour, an expired "
                   "one stops working within 80 minutes.");
QUORUM_NUMBER_FLAG(handshakes_per_second, 200, 1, 100000,
                   "[advanced] With --tls-dir: the most TLS handshakes that clients may begin in a "
                   "second, after a burst of 50. The node allows fewer if they would take more "
                   "than a fifth of a processor. 200 fill that fifth if a handshake takes 1 ms.");

// --- serve: size of the node ---
QUORUM_NUMBER_FLAG(shards, 0, 0, 1024,
                   "[stable] Number of event loops, each with its own thread. 0: half the cores "
                   "that the affinity and the CPU quota allow, at least 1, because gRPC and "
                   "compaction need the rest. A number above the --lanes of format counts as that, "
                   "because each lane belongs to one shard.");
QUORUM_NUMBER_FLAG(reader_threads, 2, 1, 256,
                   "[advanced] Number of threads that read data which is no longer in the cache. "
                   "With 2, one slow read does not stop all others.");
QUORUM_NUMBER_FLAG(cache_bytes, 67108864, 1048576, 1099511627776,
                   "[stable] Memory for recent batches, for all shards together. With 64 MiB, "
                   "followers that keep up cause no reads from the disk.");
QUORUM_NUMBER_FLAG(unsynced_bytes_max, 67108864, 1048576, 1099511627776,
                   "[stable] Largest number of appended bytes that are not synced yet, for all "
                   "shards together. Above it, appends are refused. The same limit applies "
                   "separately to records that followers fetch, and four times the limit to "
                   "records that wait for their commit. A disk syncs 64 MiB in less than the "
                   "fetch timeout.");
QUORUM_NUMBER_FLAG(disk_free_min_bytes, 536870912, 268435456, 1125899906842624,
                   "[stable] If the disk has fewer free bytes than this, the node hands over its "
                   "leaderships, and a partition refuses records if most of its nodes are in "
                   "this state. Half of the value is reserved for votes, the catalog and "
                   "deletions, and must hold the write-ahead log and the data that is on its "
                   "way. 512 MiB are twice as much as needed. If the flag is not given, it is "
                   "at least four times --unsynced-bytes-max.");
QUORUM_NUMBER_FLAG(memory_max, 0, 0, 1099511627776,
                   "[stable] Bytes of memory that all calls of clients may use together, from "
                   "the first byte of a request to its answer. Above it, calls are answered "
                   "THROTTLED. At least 67108864. 0: an eighth of the memory of the control "
                   "group or the machine, because caches, tables and other nodes need the rest, "
                   "and more appends at a time are not faster.");
DEFINE_bool(
    grow_windows, false,
    "[advanced] Lets the HTTP/2 windows of incoming connections grow with the line. Without "
    "it, one connection carries 64 KiB of small requests in each round trip, which limits "
    "distant clients that do not batch. Default: off, because clients can then send "
    "requests before the node has memory for them, and --memory-max does not count these.");
QUORUM_NUMBER_FLAG(fetch_bytes_max, 8388608, 65536, 24117248,
                   "[advanced] Largest size of the records in one Fetch between nodes. 8 MiB fit "
                   "into the largest message with room to spare.");

QUORUM_NUMBER_FLAG(record_bytes_max, 1048576, 1024, 8388608,
                   "[stable] Largest size of one record. 1 MiB as in Kafka. It must not exceed "
                   "--batch-bytes-max. A record of about 4 MiB or more needs readers that raise "
                   "the receive limit of gRPC.");
QUORUM_NUMBER_FLAG(batch_bytes_max, 4194304, 1024, 8388608,
                   "[stable] Largest size of the records in one batch. Readers get a batch "
                   "in parts if it does not fit into a message of 4 MiB.");

// --- serve: snapshots and scrub ---

QUORUM_NUMBER_FLAG(snapshot_rate, 67108864, 65536, 1099511627776,
                   "[stable] Bytes a second at which this node loads snapshots, in equal parts for "
                   "its shards. 64 MiB leave half of a gigabit link to live records.");
QUORUM_NUMBER_FLAG(snapshot_memory, 16777216, 1048576, 1099511627776,
                   "[advanced] Bytes of memory for the pieces of snapshots that this node loads. "
                   "Pieces for other nodes may take as much again, and so may those for readers. "
                   "16 MiB are enough for 16 downloads at a time.");
QUORUM_NUMBER_FLAG(
    fold_memory, 67108864, 1048576, 1099511627776,
    "[advanced] Bytes of memory for the keys of a compaction. If the keys do not fit, the log is "
    "read several times, with the same result. 64 MiB hold several hundred thousand short keys.");
QUORUM_NUMBER_FLAG(
    scrub_period_ms, 86400000, 0, 31536000000,
    "[stable] The node reads and checks every batch and image once in this time; 0: never. With a "
    "day, damage is repaired long before a second replica is likely to have some.");
QUORUM_NUMBER_FLAG(scrub_rate, 16777216, 65536, 1099511627776,
                   "[stable] The most bytes a second that the scrub reads, in equal parts for the "
                   "shards. 16 MiB are enough for 1.3 TiB a day.");
QUORUM_NUMBER_FLAG(
    metadata_segment_bytes, 4194304, 1024, 1073741824,
    "[advanced] The catalog is compacted after its log has grown by at least so many bytes. The "
    "value of the controller counts. A node reads 4 MiB at its start in a fraction of a second.");

// --- serve: placement ---
DEFINE_string(rack, "",
              "[stable] The failure domain of this node, such as its rack or zone: at most 255 "
              "printable ASCII characters, no spaces. The replicas of a partition are spread over "
              "the racks. Default: the node is a domain of its own.");
DEFINE_validator(rack, &quorum::server::IsRackOrEmpty);
QUORUM_NUMBER_FLAG(metadata_voters, 3, 1, 15,
                   "[stable] The catalog gets more voters while it has fewer than this and nodes "
                   "are free. The value of the controller counts. With 3, one node may fail.");
QUORUM_NUMBER_FLAG(move_after_ms, 1800000, 0, 31536000000,
                   "[stable] The replicas of a node move to other nodes when it has been silent "
                   "for so long; 0: never. The value of the controller counts. Half an hour is "
                   "longer than a reboot.");
QUORUM_NUMBER_FLAG(balance_after_ms, 60000, 0, 31536000000,
                   "[stable] Replicas move to nodes and racks that have too few when all nodes "
                   "have been alive for so long; 0: never. The value of the controller counts. "
                   "In a minute, nodes that are added together have all started.");
QUORUM_NUMBER_FLAG(leader_return_after_ms, 60000, 0, 31536000000,
                   "[stable] This node takes back the partitions whose preferred leader it is so "
                   "long after all its replicas have caught up; 0: never. A minute keeps "
                   "leaderships away from a node that crashes again and again.");
QUORUM_NUMBER_FLAG(moves_max, 500, 1, 10000,
                   "[advanced] The controller begins no move of its own while so many partitions "
                   "move. The value of the controller counts. 500 keep a network busy, and the "
                   "most urgent partitions still finish first.");

// --- serve: time ---
QUORUM_NUMBER_FLAG(election_timeout_ms, 1000, 20, 600000,
                   "[stable] How long a voter waits before it asks for an election: a random "
                   "time in [T, 2T). 1000 as in Kafka.");
QUORUM_NUMBER_FLAG(fetch_timeout_ms, 2000, 40, 600000,
                   "[stable] How long a follower goes on without hearing from its leader. 2000 "
                   "as in Kafka. It must be above the election timeout, and more than twice the "
                   "fetch wait.");
QUORUM_NUMBER_FLAG(election_backoff_max_ms, 1000, 10, 600000,
                   "[advanced] Longest wait of a successor after EndQuorumEpoch, before it asks "
                   "for an election. 1000 as in Kafka.");
QUORUM_NUMBER_FLAG(request_timeout_ms, 2000, 20, 600000,
                   "[advanced] How long a request to another node may take. 2000 as in Kafka. It "
                   "must not exceed the fetch timeout.");
QUORUM_NUMBER_FLAG(retry_backoff_ms, 50, 1, 60000,
                   "[advanced] First pause before a node that failed to answer is asked again. "
                   "50 keeps a restart short and causes no flood of requests.");
QUORUM_NUMBER_FLAG(fetch_max_wait_ms, 500, 1, 300000,
                   "[advanced] How long a leader may hold a Fetch for which it has no new "
                   "records, and how often two idle nodes ask each other for a sign of life. 500 "
                   "as in Kafka.");
QUORUM_NUMBER_FLAG(watermark_delay_ms, 5, 0, 1000,
                   "[advanced] How much later a leader tells a follower that records are "
                   "committed, if nobody reads them at that node and no new records come. 5 "
                   "saves a round trip for most appends; 0 tells it at once.");
QUORUM_NUMBER_FLAG(client_wait_max_ms, 30000, 100, 600000,
                   "[stable] The longest time that a call of a client can wait, even if it asks "
                   "for more. 30000 is enough for an election and a retry.");
QUORUM_NUMBER_FLAG(disk_stuck_exit_after_ms, 60000, 100, 86400000,
                   "[stable] If one sync of the disk takes longer than this, the process ends "
                   "with exit code 4. Busy network disks have been seen to take 60000. This is "
                   "far above the fetch timeout, after which the node hands over its leaderships.");
QUORUM_NUMBER_FLAG(shutdown_timeout_ms, 10000, 0, 600000,
                   "[stable] A stop ends after this time, even if it still waits for something. "
                   "A value below 2000 counts as 2000. Most of the time is for finding new "
                   "leaders for the partitions that this node leads. 10000 is below the grace "
                   "period that orchestrators give.");
QUORUM_NUMBER_FLAG(replace_after_ms, 60000, 0, 31536000000,
                   "[stable] An empty directory takes over its node id only after the earlier "
                   "directory of that node has been silent for so long. The earlier one is then "
                   "refused permanently. The value of the controller counts. With 60000, a wrong "
                   "--node-id does not replace a node that only restarts.");
DEFINE_bool(await_voters, true,
            "[stable] If one more stopped node would cost a partition its majority, a node "
            "with a voter of this partition is not ready after its start, and its health name "
            "stoppable says no. Default: on, so that a rolling restart stops in time. "
            "--noawait-voters switches both off, for example after the loss of a disk that "
            "cannot be replaced.");

// --- serve: diagnosis ---
DEFINE_string(log_format, "text",
              "[stable] text, or json for one JSON object per line with the same events. Default: "
              "text, because people read it more easily.");
DEFINE_validator(log_format, &quorum::server::IsLogFormat);
DEFINE_string(trace_file, "",
              "[stable] Appends protocol events to this file, one JSON object per line. Default: "
              "off, because every move of a high watermark writes a line.");
DEFINE_uint64(seed, 0,
              "[test] Seed of all random choices except identities. 0: a seed is drawn and "
              "logged, so that no two nodes wait for the same times. Range [0, "
              "18446744073709551615].");
DEFINE_bool(check_config, false,
            "[stable] Only checks the flags, and the TLS and JWKS files that they name: exit "
            "code 0 if a node can be started with them, else 2.");

namespace quorum::server {
namespace {

constexpr char kVerbs[] = R"(quorumd: a node of a Quorum cluster; replicated logs over gRPC.

usage: quorumd dev [--data-dir=DIR] [FLAGS]
       quorumd [serve] --data-dir=DIR --cluster-id=NAME [--node-id=N] [FLAGS]
       quorumd format --data-dir=DIR --cluster-id=NAME --node-id=N --initial-voters=...
       quorumd format --data-dir=DIR --cluster-id=NAME [--node-id=N] --join
       quorumd format --data-dir=DIR --cluster-id=NAME --node-id=N --founder=ID@HOST:PORT [FLAGS]
       quorumd dump (node | quorum-state | log) --data-dir=DIR [--partition=TOPICID:INDEX]
       quorumd verify --data-dir=DIR
       quorumd recover (inspect | apply PLAN --accept-loss=N) --data-dir=DIR
       quorumd recover unfence --data-dir=DIR [--accept-loss=N]
       quorumd idle

dev runs one node for trials and tests, and needs no format. idle only waits for SIGTERM, and keeps
a container alive for recover. The PLAN - is standard input.

  quorumd format --data-dir=d1 --cluster-id=demo --node-id=1 \
    --directory-id=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 \
    --initial-voters=1@127.0.0.1:7101:3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01
  quorumd --data-dir=d1 --cluster-id=demo --node-id=1
  quorumd dump log --partition=1:0 --data-dir=d1

exit codes:
  0  stopped on request, or done
  2  bad configuration, or a port or the directory is in use
  3  the directory belongs to another cluster or node, is not formatted, or was fenced
  4  damaged storage or an I/O error
  5  an internal assertion failed
With every code except 0, the last line on standard error is FATAL reason=TOKEN and an explanation.

--flagfile=PATH reads flags from a file, and may be repeated. The file may have # comments, quotes,
several flags in a line, and \ at the end of a line. Variables and ~ are not expanded.

flags ('-' and '_' are the same in a name):
)";

std::string ShownFlag(const gflags::CommandLineFlagInfo& flag) {
  std::string name = flag.name;
  std::replace(name.begin(), name.end(), '_', '-');
  const std::string value = flag.default_value.empty() ? "\"\"" : flag.default_value;
  return absl::StrCat("  --", name, " (", flag.type, ", default ", value, ")\n      ",
                      flag.description, UnitHelp(flag.name), "\n");
}

}  // namespace

bool CheckConfigOnly() { return FLAGS_check_config; }

bool WantsJsonLog() { return FLAGS_log_format == "json"; }

void LogToStandardError() {
  gflags::SetCommandLineOptionWithMode("logtostderr", "true", gflags::SET_FLAGS_DEFAULT);
}

std::string HelpText() {
  std::string text = kVerbs;
  std::vector<gflags::CommandLineFlagInfo> flags;
  gflags::GetAllFlags(&flags);
  for (const gflags::CommandLineFlagInfo& flag : flags) {
    if (absl::EndsWith(flag.filename, "service/server/cli/flags.cc")) text += ShownFlag(flag);
  }
  return absl::StrCat(text,
                      "Flags of the log library, such as --v=1, work too. The log is "
                      "written to standard error, never to files.\n");
}

}  // namespace quorum::server
