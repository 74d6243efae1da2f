#include "service/server/cli/flags.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/http/apiserver.h"
#include "base/tls/peer_names.h"
#include "service/server/cli/initial_voters.h"

namespace quorum::server {
namespace {

bool IsListenAddress(const std::string& text) { return ParseListenAddress(text).has_value(); }

bool IsListenAddressOrEmpty(const std::string& text) {
  return text.empty() || ParseListenAddress(text).has_value();
}

bool IsKubernetesNameOrEmpty(const std::string& text) {
  return text.empty() || http::IsKubernetesName(text);
}

bool IsDumpFormat(const std::string& text) {
  return absl::EqualsIgnoreCase(text, "text") || absl::EqualsIgnoreCase(text, "json");
}

bool IsRackOrEmpty(const std::string& text) {
  return text.size() <= 255 &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

bool IsPeerNamesOrEmpty(const std::string& text) {
  return text.empty() || tls::PeerNames::Parse(text).ok();
}

bool IsClusterIdOrEmpty(const std::string& text) { return text.size() <= 255; }

std::optional<std::string> NormalPodAddress(const std::string& text) {
  const std::optional<Address> address = ParsePodAddress(text);
  return address.has_value() ? std::optional(address->ToString()) : std::nullopt;
}

constexpr char kNodeVerbs[] = "serve dev";
constexpr char kAllVerbs[] = "serve dev format dump verify recover idle";

Flag For(const char* verbs, Flag flag) {
  flag.verbs = verbs;
  return flag;
}

bool HasWord(const std::string& words, const std::string& word) {
  return absl::c_linear_search(std::vector<std::string>(absl::StrSplit(words, ' ')), word);
}

std::vector<Flag> CommonFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  return {
      For("serve dev format dump verify recover",
          TextFlag("data_dir", &serve.data_dir,
                   "[stable] The data directory. Only format and dev create it, in a folder that "
                   "exists.")),
      For("serve", BoolFlag("await_address", &serve.await_address,
                            "[stable] Wait until each listen address resolves and exists on this "
                            "machine, instead of "
                            "exiting with 2. For a start at boot, when the network may be late.")),
      For("serve format",
          TextFlag(
              "cluster_id", &serve.cluster_id, IsClusterIdOrEmpty,
              "[stable] Name of the cluster, 1 to 255 bytes of printable UTF-8, the same on all "
              "its nodes. A node refuses a data directory that belongs to another cluster.")),
      For("serve format",
          NumberFlag(
              "node_id", &serve.node, 0, INT32_MAX,
              "[stable] Number of the node in its cluster, 1 or above. 0 means that it is not "
              "set: format --join then leaves it to the cluster, which generates it at the first "
              "start, and serve takes it from the data directory.")),
      For(kAllVerbs,
          ChoiceFlag("log_format", &flags->json_log, {{"text", false}, {"json", true}},
                     "[stable] text, or json for one JSON object per line with the same events. "
                     "Default: text, because people read it more easily.")),
      TextFlag("trace_file", &serve.trace_file,
               "[stable] Appends protocol events to this file, one JSON object per line. Default: "
               "off, because every move of a high watermark writes a line."),
      UnsignedFlag("seed", &serve.seed,
                   "[test] Seed of all random choices except identities. 0: a seed is drawn and "
                   "logged, so that no two nodes wait for the same times. Range [0, "
                   "18446744073709551615]."),
      For("serve dev format recover idle",
          BoolFlag(
              "check_config", &flags->check_config,
              "[stable] Only checks the flags, and the TLS and JWKS files that they name: exit "
              "code 0 if a node can be started with them, else 2. "
              "Without --node-id, it accepts any node's certificate.")),
  };
}

std::vector<Flag> FormatFlags(Flags* flags) {
  return {
      ParsedFlag(
          "directory_id", &flags->request.directory, DirectoryId::Parse,
          "[stable] format: identity of the data directory, 8-4-4-4-12 hexadecimal digits. "
          "Default: drawn at random, because an empty disk must never look like the one that "
          "it replaces."),
      TextFlag("initial_voters", &flags->initial_voters,
               "[stable] format: bootstraps a new cluster with these voters, "
               "ID@HOST:PORT:DIRECTORY separated by commas. Use it only for the first start of a "
               "cluster. A node with a new disk in a running cluster must use --join."),
      TextFlag("admin", &flags->admin,
               "[stable] format: the first administrators of a new cluster, separated by commas, "
               "such as cn:admin. Use the same on all initial voters. Not with --join. These "
               "administrators, and the one of --admin-token-file, are stored only when an empty "
               "directory is bootstrapped."),
      TextFlag(
          "admin_token_file", &flags->admin_token_file,
          "[stable] format: a file with the output of `quorumctl token new`. Its holder is the "
          "first administrator token:admin. The node stores only the hash. Not with --join."),
      BoolFlag("join", &flags->join,
               "[stable] format: the node joins a running cluster, with an empty log."),
      BoolFlag("unprintable_cluster_id", &flags->unprintable_cluster_id,
               "[advanced] format --join: accepts an unprintable cluster id, which an earlier "
               "release may have bootstrapped a cluster with."),
      NumberFlag("lanes", &flags->request.lanes, 1, 1024,
                 "[advanced] format: number of lanes of the cluster. It must be the same on all "
                 "nodes, and can never change. A node runs at most one shard per lane."),
      ParsedFlag("founder", &flags->founder, ParseFounder,
                 "[stable] format: ID@HOST:PORT of the one node that may bootstrap the cluster. It "
                 "does so only if no peer has joined one and no bootstrap marker exists. All other "
                 "nodes join. So every node may run the same command before each start. A waiting "
                 "founder has formatted nothing, logs the reason, and exits with code 3 on "
                 "SIGTERM. After a crash, rerun the command."),
      ParsedFlag("found_with", &flags->found_with, ParseAddresses,
                 "[stable] format --founder: the --http-address of the other initial nodes, "
                 "separated by commas. Bootstrap waits until all have answered. A topic that names "
                 "no number of replicas waits until these nodes, or three, have started."),
      ParsedFlag("also_ask", &flags->also_ask, ParseAddresses,
                 "[stable] format --founder: further HTTP addresses, separated by commas. Each IP "
                 "address of a name may veto the bootstrap, but need not answer. "
                 "A headless Service is such a name."),
      TextFlag("founding_mark", &flags->founding_mark, IsKubernetesNameOrEmpty,
               "[stable] format --founder: the name of a ConfigMap that marks the namespace as "
               "bootstrapped. It prevents a second bootstrap after all volumes are lost. "
               "Lower-case letters, digits, - and . only. A formatted founder creates a missing "
               "marker at each start, which covers upgraded clusters. It gives up after 3 s with a "
               "warning, because an apiserver outage must not block a node that has data."),
      ParsedFlag("kube_api", &flags->kube_api, ParseHttpsUrl,
                 "[stable] format --founding-mark: the apiserver, as https://HOST:PORT. Its "
                 "certificate must match this host."),
      For("serve dev format",
          TextFlag(
              "kube_account_dir", &flags->kube_account_dir,
              "[stable] format --founding-mark, serve --jwt-kube-api: the folder with the files "
              "token, ca.crt and namespace of the service account.")),
  };
}

Flag PartitionFlag(DumpConfig* dump) {
  Flag flag = ParsedFlag(
      "partition", &dump->partition, ParsePartition,
      "[stable] dump: the partition as TOPICID:INDEX; required for dump log. The metadata log "
      "is 1:0. The last seven digits of a topic id are enough, so the first topic is 2.");
  flag.set = [dump, set = flag.set](const std::string& text) {
    const std::optional<PartitionId> before = dump->partition;
    std::optional<std::string> normal = set(text);
    dump->several_partitions |= before.has_value() && before != dump->partition;
    return normal;
  };
  return flag;
}

Flag TopicsFlag(DumpConfig* dump) {
  const auto add = [dump](const std::string& text) -> std::optional<std::string> {
    if (!text.empty()) dump->topics.push_back(text);
    return text;
  };
  return {"topic", "string",
          "[stable] dump backup: the name or the id of a topic to save; may be repeated. Without "
          "it, all topics are saved. With --partition instead, one partition is saved as a topic "
          "of its own.",
          "", add};
}

std::vector<Flag> OfflineFlags(Flags* flags) {
  return {
      PartitionFlag(&flags->dump),
      NumberFlag("from_offset", &flags->dump.from, 0, int64_t{1} << 62,
                 "[stable] dump log: start with the batch that contains this offset."),
      NumberFlag("max_batches", &flags->dump.batches_max, 1, 1'000'000'000,
                 "[stable] dump log: the largest number of batches to print. The default keeps a "
                 "large log from flooding a terminal."),
      BoolFlag("records", &flags->dump.records,
               "[stable] dump log: also print the key and the value of each record."),
      BoolFlag("snapshot", &flags->dump.snapshot,
               "[stable] dump log: first print the records of the snapshot, which stands for the "
               "log below its start."),
      TopicsFlag(&flags->dump),
      TextFlag("to", &flags->dump.to,
               "[stable] dump backup: a new directory, or that of a run on another node, which "
               "then gets the newer copy of each partition. - is a tar stream on standard output."),
      BoolFlag("committed_only", &flags->dump.committed_only,
               "[stable] dump backup: leave out the records above the stored high watermark. "
               "Default: off, because they may be acknowledged. "
               "Give it a new --to."),
      For("dump verify",
          TextFlag("format", &flags->format, IsDumpFormat,
                   "[stable] dump, verify: text (key=value) or json (one object per line).")),
      For("recover",
          NumberFlag(
              "accept_loss", &flags->accept_loss, 0, 1'000'000'000,
              "[unsafe] recover apply: the number that quorumctl recover plan has printed. It "
              "confirms that this many partitions may lose acknowledged records. recover "
              "unfence: the number of voters whose refusal is overruled.")),
  };
}

std::vector<Flag> AddressFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  return {
      TextFlag("listen_address", &serve.listen_address, IsListenAddress,
               "[stable] HOST:PORT to which the gRPC server binds. By default only this machine "
               "can reach it, because a node without --tls-dir serves everybody. With --tls-dir "
               "this is the port for clients. dev takes port 0 for any free port. "
               "[::] also accepts IPv4, even without IPv6."),
      ParsedFlag(
          "advertised_address", &serve.advertised_address, NormalPodAddress,
          "[stable] HOST:PORT at which clients and other nodes reach this node. Default: the "
          "listen address. Required if that is 0.0.0.0 or [::]. An IPv6 address may lack its "
          "brackets."),
      For("serve format",
          ParsedFlag(
              "bootstrap", &serve.bootstrap, ParseAddresses,
              "[stable] Addresses of other nodes, separated by commas. A joining node discovers "
              "its cluster through them. Initial voters know each other, and a restarted node "
              "remembers its peers. "
              "Two or three are enough.")),
      TextFlag("http_address", &serve.http_address, IsListenAddressOrEmpty,
               "[stable] HOST:PORT that serves /metrics, /livez, /readyz and /stoppable. Default: "
               "off, because the port has no authentication. "
               "It accepts 1,000 connections, 100 per address."),
      NumberFlag("metrics_partitions_max", &serve.metrics_partitions_max, 0, 10'000,
                 "[stable] /metrics has per-partition series only if the node has no more replicas "
                 "than this. 100 replicas make 800 series, which any Prometheus can handle. Also "
                 "the number of topics that get their own series."),
      TextFlag("tls_dir", &flags->security.tls_dir,
               "[stable] A directory with tls.crt, tls.key and ca.crt, reloaded every second. It "
               "enables mTLS and ACLs, and the other security flags need it. Default: the node "
               "serves everybody without TLS, on one port. A node that has run with TLS refuses "
               "to start without it, until you delete the file `security` in its data directory."),
      BoolFlag("insecure", &serve.insecure,
               "[stable] serve: allows a node without --tls-dir to listen beyond loopback. "
               "Everybody who reaches it may then read, write and delete all topics. A directory "
               "that a release before 0.10.0 has formatted needs no such flag."),
  };
}

std::vector<Flag> PlacementFlags(Flags* flags) {
  controller::ControllerConfig& controller = flags->serve.controller;
  return {
      TextFlag("rack", &controller.rack, IsRackOrEmpty,
               "[stable] The failure domain of this node, such as its rack or zone: at most 255 "
               "printable ASCII characters, no spaces. The replicas of a partition are spread "
               "over the racks. Default: the node is a domain of its own."),
      NumberFlag("metadata_voters", &controller.metadata_voters, 1, 15,
                 "[stable] Target replication factor of the metadata log, which gains voters as "
                 "nodes join. The cluster controller's value applies. With 3, one node may fail. "
                 "With 5, two may."),
      NumberFlag("move_after_ms", &controller.move_after, 0, kYearMs,
                 "[stable] A node's replicas are reassigned once it has been unreachable for this "
                 "long; 0: never. The cluster controller's value applies. Half an hour is longer "
                 "than a reboot."),
      NumberFlag("balance_after_ms", &controller.balance_after, 0, kYearMs,
                 "[stable] Replicas are rebalanced across nodes and racks once all nodes have been "
                 "up for this long; 0: never. The cluster controller's value applies. A minute "
                 "lets nodes that are added together start."),
      NumberFlag("leader_return_after_ms", &controller.leader_return_after, 0, kYearMs,
                 "[stable] Delay between this node catching up and reclaiming the partitions whose "
                 "preferred leader it is; 0: never. A minute keeps leaderships away from a node in "
                 "a crash loop. The delay doubles after each further loss of the leadership, up to "
                 "an hour."),
      NumberFlag("moves_max", &controller.moves_max, 1, 10'000,
                 "[advanced] No automatic reassignment starts while this many are in progress. The "
                 "cluster controller's value applies. 500 keep a network busy, and the most urgent "
                 "partitions still finish first."),
      NumberFlag("replace_after_ms", &controller.replace_after, 0, kYearMs,
                 "[stable] An empty directory takes over its node id only after the node's old "
                 "directory has been unreachable for this long. The old one is then fenced "
                 "permanently. The cluster controller's value applies. With a minute, a wrong "
                 "--node-id does not replace a node that only restarts."),
      BoolFlag(
          "await_voters", &flags->serve.await_voters,
          "[stable] If one more stopped node would cost a partition its majority, a node with a "
          "voter of this partition is not ready after its start, and its stoppable health check "
          "fails. Default: on, so that a rolling restart stops in time. --noawait-voters switches "
          "both off, for example after the loss of a disk that cannot be replaced."),
  };
}

std::vector<Flag> TimeFlags(Flags* flags) {
  ServeConfig& serve = flags->serve;
  raft::Config& raft = serve.shard.raft;
  return {
      NumberFlag("election_timeout_ms", &raft.election_timeout, 20, 600'000,
                 "[stable] How long a voter waits before it starts an election: a random time in "
                 "[T, 2T). 1000 as in Kafka."),
      NumberFlag(
          "fetch_timeout_ms", &raft.fetch_timeout, 40, 600'000,
          "[stable] How long a leader may answer no Fetch before a follower campaigns. 2000 as in "
          "Kafka. It must be above the election timeout, and more than twice the fetch wait. "
          "Two sets of shorter times work, but are not recommended: 1000/1000/500/500/250 and "
          "600/600/300/300/150. Their order is this flag, request timeout, election timeout, "
          "election backoff, fetch wait."),
      RangeFlag(
          "silence_timeout_ms", raft::kSilenceTimeout / std::chrono::milliseconds(1),
          [&raft](int64_t ms) { raft.silence_timeout = std::chrono::milliseconds(ms); }, 0, 600'000,
          "[stable] How long a leader's node may answer no probe before its followers begin a "
          "pre-vote; 0: off, otherwise at least 100. If the flag is not given, it is 0 with a "
          "fetch timeout above 2000."),
      NumberFlag("election_backoff_max_ms", &raft.election_backoff_max, 10, 600'000,
                 "[advanced] Longest wait of a successor after EndQuorumEpoch, before it starts an "
                 "election. 1000 as in Kafka."),
      NumberFlag(
          "request_timeout_ms", &raft.request_timeout, 20, 600'000,
          "[advanced] How long a request to another node may take. 2000 as in Kafka. It must "
          "not exceed the fetch timeout."),
      NumberFlag("retry_backoff_ms", &raft.retry_backoff, 1, 60'000,
                 "[advanced] Initial backoff before a request to a peer is retried. 50 keeps a "
                 "restart short and causes no flood of requests."),
      NumberFlag("fetch_max_wait_ms", &raft.fetch_max_wait, 1, 300'000,
                 "[advanced] How long a leader may hold a Fetch for which it has no new records, "
                 "and how often two idle nodes exchange heartbeats. 500 as in Kafka."),
      NumberFlag("watermark_delay_ms", &raft.watermark_delay, 0, 1000,
                 "[advanced] How much later a leader tells a follower that records are committed, "
                 "if nobody reads them at that node and no new records come. 5 saves a round trip "
                 "for most appends; 0 tells it at once. Reads at a follower can be this much "
                 "staler; linearizable ones are not."),
      NumberFlag("client_wait_max_ms", &serve.limits.wait_max, 100, 600'000,
                 "[stable] Maximum wait of a client call, even if its deadline is later. 30000 is "
                 "enough for an election and a retry."),
      NumberFlag("disk_stuck_exit_after_ms", &serve.disk_stuck_exit_after, 100, 86'400'000,
                 "[stable] If one fsync takes longer than this, the process ends with exit code 4. "
                 "The default is far above the fetch timeout, after which the node transfers its "
                 "leaderships, because a stalled network disk often recovers. "
                 "Log to another disk or a pipe, or logging hangs with the fsync."),
      NumberFlag("shutdown_timeout_ms", &serve.shutdown_timeout, 0, 600'000,
                 "[stable] Time limit of a graceful shutdown. A value below 2000 counts as 2000. "
                 "Most of the time goes to leadership transfers. Keep it below the grace period of "
                 "your supervisor."),
  };
}

constexpr char kVerbs[] = R"(quorumd: a node of a Quorum cluster; replicated logs over gRPC.

usage: quorumd dev [--data-dir=DIR] [FLAGS]
       quorumd [serve] --data-dir=DIR --cluster-id=NAME [--node-id=N] [FLAGS]
       quorumd format --data-dir=DIR --cluster-id=NAME --node-id=N --initial-voters=...
       quorumd format --data-dir=DIR --cluster-id=NAME [--node-id=N] --join
       quorumd format --data-dir=DIR --cluster-id=NAME --node-id=N --founder=ID@HOST:PORT [FLAGS]
       quorumd dump (node | quorum-state | log) --data-dir=DIR [--partition=TOPICID:INDEX]
       quorumd dump backup --data-dir=DIR [--topic=NAME]... --to=DIR
       quorumd verify --data-dir=DIR
       quorumd recover (inspect | apply PLAN --accept-loss=N) --data-dir=DIR
       quorumd recover unfence --data-dir=DIR [--accept-loss=N]
       quorumd idle

verbs:
  dev      runs one node for trials and tests, and needs no format. It rejects --cluster-id,
           --node-id and --bootstrap, and its certificates must use the cluster id quorumd-dev.
  serve    runs a node on a formatted data directory. It is the default verb.
  format   prepares a data directory, to bootstrap a cluster or to join one.
  dump     prints the contents of a data directory, or saves its topics as a backup.
  verify   checks a data directory for corruption.
  recover  restores a lost majority, with a plan of quorumctl recover plan. The PLAN - is standard
           input. recover unfence lets a node vote again after lost peers have rejected it.
  idle     only waits for SIGTERM, and keeps a container alive for recover.

examples:
  quorumd dev
  quorumd format --data-dir=d1 --cluster-id=demo --node-id=1 \
    --directory-id=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01 \
    --initial-voters=1@127.0.0.1:7101:3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01
  quorumd --data-dir=d1 --cluster-id=demo --node-id=1
  quorumd dump log --partition=1:0 --data-dir=d1

exit codes:
  0  stopped on request, or done
  2  bad configuration, or a port or the directory is in use
  3  the directory belongs to another cluster or node, is not formatted, or was fenced
  4  corrupt storage, an I/O error, or an incomplete dump backup
  5  an internal assertion failed
With every code except 0, the last line on standard error is FATAL reason=TOKEN and an explanation.

flag files:
  --flagfile=PATH reads flags from a file, and may be repeated. The file may have # comments,
  quotes, several flags in a line, and \ at the end of a line. Variables and ~ are not expanded.
  A file may have 1 MiB, 10,000 flags, and 64 KiB per line.

)";

constexpr char kDump[] = R"(quorumd dump: prints what the data directory of a stopped node holds.

usage: quorumd dump (node | quorum-state | log) --data-dir=DIR [--partition=TOPICID:INDEX]
       quorumd dump backup --data-dir=DIR [--topic=NAME]... --to=DIR

examples:
  quorumd dump quorum-state --data-dir=d1
  quorumd dump log --partition=2:0 --records --data-dir=d1
  quorumd dump backup --data-dir=d1 --to=rescued

subjects:
  node          the ids of the cluster, the node and the directory, and the format level.
  quorum-state  a line for each replica, with its topic id, epoch, leader and vote.
  log           a line for each batch of one partition. A warning on standard error says if
                --max-batches cuts the log short, or if its snapshot is left out.
  backup        prints no records, but saves the node's replicas for quorumctl restore. Write it
                outside the data directory.

The command changes nothing, so it also reads a read-only mount, and a directory that fails to
start. If the directory is corrupt or a backup is incomplete, the command prints or saves what is
readable, and exits with 4. quorumd --help lists the other exit codes.

)";

constexpr char kFlagsHeading[] =
    "flags ('-' and '_' are the same in a name; quorumd VERB --help shows only those of that "
    "verb):\n";

std::vector<Flag> JwtFlags(Flags* flags) {
  SecurityConfig& security = flags->security;
  return {
      TextFlag("jwt_keys_file", &security.jwt_keys_file,
               "[stable] With --tls-dir: a JWKS file with the keys that sign the JWTs of clients. "
               "The node reads it again each second. Needs --jwt-issuer and --jwt-audience. The "
               "file may have 1 MiB, 32 levels of nesting and no duplicate members. Keys that are "
               "not for RS256 or ES256 signatures are skipped with a warning. If keys share a kid, "
               "the node tries each."),
      ParsedFlag(
          "jwt_kube_api", &flags->jwt_kube_api, ParseHttpsUrl,
          "[stable] In place of --jwt-keys-file: the apiserver of Kubernetes, as "
          "https://HOST:PORT. The node fetches the keys of its service accounts from there. It "
          "polls them every 10 s, and saves them in the data directory for outages. A node without "
          "keys is not ready. A JWT with an unknown key triggers a fetch, and gets a retriable "
          "error until the apiserver answers."),
      RepeatedFlag("jwt_issuer", &security.jwt_issuers,
                   "[stable] With --tls-dir: the claim iss that a JWT must have. Repeat the flag, "
                   "in one flag file or on the command line, to accept several issuers. They share "
                   "their keys, and equal subjects are one principal. Default with --jwt-kube-api: "
                   "the issuers of the apiserver's discovery document and of the token in "
                   "--kube-account-dir, and former ones for two days."),
      TextFlag("jwt_audience", &security.jwt_audience,
               "[stable] With --tls-dir: the audience that the claim aud of a JWT must contain."),
  };
}

}  // namespace

std::vector<Flag> TlsFlags(Flags* flags) {
  SecurityConfig& security = flags->security;
  std::vector<Flag> rows = {
      TextFlag("peer_listen_address", &security.peer_listen_address, IsListenAddressOrEmpty,
               "[stable] HOST:PORT of the port for other nodes. Required with --tls-dir. "
               "--bootstrap, --initial-voters and --founder then name these ports."),
      ParsedFlag(
          "peer_advertised_address", &security.peer_advertised_address, NormalPodAddress,
          "[stable] With --tls-dir: HOST:PORT at which other nodes reach this node. Default: "
          "--peer-listen-address. Required if that is 0.0.0.0 or [::]."),
      TextFlag("peer_names", &flags->peer_names, IsPeerNamesOrEmpty,
               "[stable] With --tls-dir: the URI or DNS names that make a certificate a node's, "
               "separated by commas. One {id} in a name stands for the node id, and a name "
               "without it fits every node. Default: "
               "urn:quorum:CLUSTER:node:{id},urn:quorum:CLUSTER:nodes. "
               "Names are compared bytewise, and the cluster id is percent-encoded. A node "
               "without an id needs a name without {id}."),
      TextFlag("client_tls_dir", &security.client_tls_dir,
               "[stable] A separate TLS directory for the client port. If it has no ca.crt, that "
               "of --tls-dir applies. Default: --tls-dir. Of the CAs in its ca.crt, expiry "
               "warnings check the one that expires last."),
      ChoiceFlag("client_certificates", &security.client_certificates_required,
                 {{"optional", false}, {"required", true}},
                 "[stable] With --tls-dir: optional or required. required refuses the handshake of "
                 "a client without a certificate, and needs --tls-mode=all."),
      ChoiceFlag("access", &security.access,
                 {{"enforce", AccessMode::kEnforce}, {"audit", AccessMode::kAudit}},
                 "[stable] With --tls-dir: enforce or audit. audit serves the calls that no ACL "
                 "entry allows, and logs them."),
      ChoiceFlag(
          "tls_mode", &security.tls_mode,
          {{"accept", TlsMode::kAccept},
           {"dial", TlsMode::kDial},
           {"peers", TlsMode::kPeers},
           {"all", TlsMode::kAll}},
          "[stable] With --tls-dir: accept, dial, peers or all, the steps by which a running "
          "cluster moves to TLS. accept dials plaintext, and dial TLS; both take plaintext "
          "from everybody, and need --access=audit. peers takes it only from clients. A node of a "
          "plaintext cluster of several nodes must begin with accept."),
      NumberFlag("connection_age_ms", &security.connection_age, 100, 604'800'000,
                 "[advanced] With --tls-dir: a client must connect again after this time, because "
                 "only a handshake verifies its certificate. With an hour, an expired one stops "
                 "working within 80 minutes. "
                 "The time varies by 10 %. Open streams end 60 s later; LeadService streams "
                 "earlier, with CREDENTIAL_EXPIRED, to avoid a rebalance."),
      NumberFlag(
          "handshakes_per_second", &security.handshakes_per_second, 1, 100'000,
          "[advanced] With --tls-dir: the most TLS handshakes that clients may begin in a "
          "second, after a burst of 50. The node allows fewer if they would take more than a "
          "fifth of a processor. 200 fill that fifth if a handshake takes 1 ms."),
  };
  for (Flag& flag : JwtFlags(flags)) rows.push_back(std::move(flag));
  return rows;
}

std::vector<Flag> AllFlags(Flags* flags) {
  std::vector<Flag> all;
  const auto add = [&all](const char* verbs, const std::vector<Flag>& rows) {
    for (const Flag& row : rows) all.push_back(row.verbs.empty() ? For(verbs, row) : row);
  };
  add("format", FormatFlags(flags));
  add("dump", OfflineFlags(flags));
  for (const auto group : {CommonFlags, AddressFlags, TlsFlags, SizeFlags, CallSizeFlags,
                           SnapshotFlags, PlacementFlags, TimeFlags}) {
    add(kNodeVerbs, group(flags));
  }
  std::sort(all.begin(), all.end(), [](const Flag& a, const Flag& b) { return a.name < b.name; });
  return all;
}

std::string HelpText(const std::string& verb) {
  std::string text = absl::StrCat(verb == "dump" ? kDump : kVerbs, kFlagsHeading);
  Flags defaults;
  for (const Flag& flag : AllFlags(&defaults)) {
    if (!HasWord(kAllVerbs, verb) || HasWord(flag.verbs, verb)) text += HelpOf(flag);
  }
  return absl::StrCat(text,
                      "Flags of the log library, such as --v=1, work too. The log goes to standard "
                      "error.\n");
}

}  // namespace quorum::server
