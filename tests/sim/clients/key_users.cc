#include "tests/sim/clients/key_users.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/clients/batching_channel.h"
#include "tests/sim/oracles/oracle_clients.h"

namespace quorum::sim {
namespace {

constexpr size_t kWatchers = 3;
constexpr int kCommitAttemptsMax = 4;
constexpr int kChasingReads = 10;

// Such a cluster may commit more slowly than the users write. A renewal in its backlog then holds
// back the expiry for any time.
bool MayLag(const SimOptions& options) {
  return options.disk.worn_ppm > 0 || options.fetch_bytes_max < 1'000 ||
         options.network.bytes_per_second > 0;
}

PartitionId PlaceOfKey(const controller::Topic& topic, const std::string& key) {
  return {topic.id, PartitionOfKey(topic.policy.partitioner, key, topic.partition_count)};
}

template <typename Request>
Request RequestAbout(const controller::Topic& topic, std::optional<PartitionId> partition) {
  Request request;
  request.set_topic(topic.name);
  request.set_topic_id(topic.id.value());
  if (partition.has_value() && !topic.policy.hashes_keys()) request.set_partition(partition->index);
  return request;
}

}  // namespace

KeyUsers::KeyUsers(World* world, size_t nodes, Prng prng)
    : world_(*world),
      nodes_(nodes),
      prng_(prng),
      oracle_(world),
      lockers_(world, &oracle_, nodes, prng.Fork("lockers")),
      owners_(
          world, &oracle_, nodes, prng.Fork("owners"),
          [this](const controller::Topic& topic) { return DrawKey(topic, std::nullopt); },
          [this](const KeyOracle::Txn& txn) { Send(txn); }) {
  for (size_t i = 0; i < kWatchers; ++i) {
    watchers_.push_back(std::make_unique<KeyWatcher>(world, &oracle_, nodes,
                                                     prng_.Fork(absl::StrCat("watcher ", i))));
  }
  for (int i = 0; i < world_.options.keys.users; ++i) Think();
  Poll();
  world_.calls.SetDelay([this](NodeId /*from*/, NodeId /*to*/, const std::string& path) {
    const bool is_late = !abandons_ && path == PathOf<v1::CommitRequest>() &&
                         prng_.Chance(world_.options.keys.late_commit_ppm);
    return is_late ? prng_.Between(Duration::zero(), 4 * world_.options.raft.election_timeout)
                   : Duration::zero();
  });
}

// An early expiry shows only if the log is looked at soon.
void KeyUsers::Poll() {
  oracle_.Advance();
  world_.queue.After(world_.options.raft.election_timeout / 8, [this] { Poll(); });
}

void KeyUsers::Think() {
  // Some calls follow at once, so that they meet those of others.
  const Duration most = world_.options.keys.think_max / (prng_.Chance(500'000) ? 1 : 50);
  world_.queue.After(prng_.Between(Duration::zero(), most), [this] { Act(); });
}

void KeyUsers::Act() {
  if (stopped_) return;
  Think();
  const controller::Topic* topic = OldestKeyTopic(world_);
  // Those who wait for expiries only keep the compactions going.
  if (abandons_ && (MayLag(world_.options) || !prng_.Chance(300'000))) return;
  if (topic == nullptr || calls_ >= 3 * static_cast<size_t>(world_.options.keys.users)) return;
  if (world_.options.snapshots.histories && prng_.Chance(400'000)) History(*topic);
  const uint64_t kind = prng_.Below(10);
  if (kind == 0) return List(*topic);
  if (kind == 1) return Get(*topic);
  for (uint64_t left = 1 + prng_.Below(2); left > 0; --left) Write(*topic);
}

// High numbers are rare, so that their records outlive several folds. After AbandonLeases, no
// key that may have a lease is written.
std::string KeyUsers::DrawKey(const controller::Topic& topic, std::optional<uint32_t> partition) {
  for (uint64_t tries = 0;; ++tries) {
    std::string key = absl::StrCat(prng_.Chance(700'000) ? "a/" : "b/", abandons_ ? "late-" : "",
                                   prng_.Below(1 + prng_.Below(4 + tries)));
    // The prefix "a" then covers two first components.
    if (world_.options.keys.by_prefix && prng_.Chance(300'000)) key.insert(0, "a");
    if (PlaceOfKey(topic, key).index == partition.value_or(PlaceOfKey(topic, key).index))
      return key;
  }
}

KeyUsers::Destination KeyUsers::DrawDestination() {
  return {NodeId(static_cast<int32_t>(1 + prng_.Below(nodes_))),
          2 * kHopSlack + prng_.Between(Duration(1), 8 * world_.options.raft.election_timeout)};
}

std::shared_ptr<PeerChannel> KeyUsers::ChannelTo(NodeId node) {
  if (world_.options.seed < kFirstBatchSeed) return world_.calls.Dial(node);
  std::shared_ptr<PeerChannel>& channel = batching_[node];
  if (channel == nullptr) {
    const Duration linger = prng_.Between(Duration::zero(), world_.options.keys.think_max);
    channel = std::make_shared<BatchingChannel>(&world_, node, linger);
  }
  return channel;
}

template <typename Response, typename Request, typename Done>
void KeyUsers::Call(const Destination& to, const Request& request, Done done) {
  ++calls_;
  const NodeId node = to.node;
  world_.tracer.Note(node, TextOf(request));
  CallUnary<Response>(
      *ChannelTo(node), "", request, to.timeout,
      [this, node, done, recoveries = recoveries_](const grpc::Status& status,
                                                   const Response& response) {
        --calls_;
        world_.tracer.Note(node, absl::StrCat(response.GetTypeName(), " ", status.error_message()));
        if (status.error_code() == grpc::StatusCode::INVALID_ARGUMENT && recoveries_ == 0) {
          world_.failure.Report("keys", "a valid request is refused: ", status.error_message());
        }
        if (recoveries == recoveries_) done(status, response);
      });
}

void KeyUsers::Get(const controller::Topic& topic) {
  const std::string key = DrawKey(topic, std::nullopt);
  const PartitionId partition = PlaceOfKey(topic, key);
  auto request = RequestAbout<v1::GetKeyRequest>(topic, partition);
  request.set_key(key);
  request.set_stale_ok(prng_.Chance(250'000));
  Get(DrawDestination(), partition, request);
}

// Readers with the same timeout may share a ReadIndex.
void KeyUsers::Chase(const controller::Topic& topic, const std::string& key) {
  const PartitionId partition = PlaceOfKey(topic, key);
  auto request = RequestAbout<v1::GetKeyRequest>(topic, partition);
  request.set_key(key);
  const Destination to = DrawDestination();
  const Duration write_time = 4 * world_.options.network.delay_max + world_.options.disk.sync_max;
  for (int i = 0; i < kChasingReads; ++i) {
    world_.queue.After(prng_.Between(Duration::zero(), write_time),
                       [this, to, partition, request, recoveries = recoveries_] {
                         if (!stopped_ && recoveries == recoveries_) Get(to, partition, request);
                       });
  }
}

void KeyUsers::Get(const Destination& to, PartitionId partition, const v1::GetKeyRequest& request) {
  const Offset from = request.stale_ok() ? Offset(0) : oracle_.Acknowledged(partition);
  Call<v1::GetKeyResponse>(to, request,
                           [this, partition, key = request.key(), from](
                               const grpc::Status& status, const v1::GetKeyResponse& response) {
                             if (status.ok())
                               oracle_.CheckRead(
                                   partition, key, from,
                                   response.has_entry() ? &response.entry() : nullptr);
                           });
}

void KeyUsers::List(const controller::Topic& topic) {
  const auto listing = std::make_shared<Listing>();
  listing->request = RequestAbout<v1::ListRequest>(topic, std::nullopt);
  listing->request.set_prefix(DrawPrefix(world_.options.keys, prng_));
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    listing->from.push_back(oracle_.Acknowledged({topic.id, index}));
  }
  ListNext(listing);
}

void KeyUsers::ListNext(const std::shared_ptr<Listing>& listing) {
  Call<v1::ListResponse>(
      listing->request, [this, listing](const grpc::Status& status, const v1::ListResponse& page) {
        if (!status.ok()) return;
        const TopicId topic(page.topic_id());
        const std::string& prefix = listing->request.prefix();
        for (const v1::KeyEntry& entry : page.entries()) {
          const auto name = std::make_pair(entry.partition(), entry.key());
          if (!absl::StartsWith(entry.key(), prefix) ||
              listing->entries.lower_bound(name) != listing->entries.end()) {
            world_.failure.Report("list", entry.key(), " is out of place");
          }
          listing->entries[name] = entry;
          oracle_.CheckRead({topic, entry.partition()}, entry.key(),
                            listing->from.at(entry.partition()), &entry);
        }
        listing->request.set_page_token(page.next_page_token());
        if (!page.next_page_token().empty()) return ListNext(listing);
        for (uint32_t index = 0; index < listing->from.size(); ++index) {
          oracle_.CheckListed({topic, index}, prefix, listing->from[index], listing->entries);
        }
      });
}

// The times lie at those of batches, and often at the end of the image.
void KeyUsers::History(const controller::Topic& topic) {
  const ReplicaLog& log = world_.oracle.Committed({topic.id, 0});
  if (log.size() == 0) return;
  const size_t in_image =
      log.CountBelow(world_.snapshots.Model({topic.id, 0}).now().adopted.image.end);
  size_t index = in_image - std::min<size_t>(in_image, 1);
  int64_t time_ms = 0;
  const auto draw = [&](google::protobuf::Timestamp* time) {
    if (prng_.Chance(600'000)) index += prng_.Below(log.size() - index);
    time_ms = std::max(time_ms, log[index].base_timestamp_ms() + prng_.Between(0, 1));
    EncodeTime(time_ms, time);
  };
  const auto past = std::make_shared<Past>();
  past->request = RequestAbout<v1::HistoryRequest>(topic, std::nullopt);
  past->request.set_prefix(DrawPrefix(world_.options.keys, prng_));
  if (prng_.Chance(600'000)) draw(past->request.mutable_since());
  if (prng_.Chance(500'000)) draw(past->request.mutable_until());
  for (uint32_t i = 0; i < topic.partition_count; ++i)
    past->from.push_back(oracle_.Acknowledged({topic.id, i}));
  HistoryNext(past);
}

void KeyUsers::HistoryNext(const std::shared_ptr<Past>& past) {
  Call<v1::HistoryResponse>(
      past->request, [this, past](const grpc::Status& status, const v1::HistoryResponse& page) {
        for (const v1::KeyEntry& entry : page.entries())
          past->entries[entry.partition()].push_back(entry);
        past->request.set_page_token(page.next_page_token());
        if (!page.next_page_token().empty()) {
          // A slow reader lets compactions come between its pages.
          const Duration pause =
              prng_.Chance(100'000) ? 10 * world_.options.raft.election_timeout : Duration::zero();
          world_.queue.After(pause, [this, past, recoveries = recoveries_] {
            if (!stopped_ && recoveries == recoveries_) HistoryNext(past);
          });
          return;
        }
        // A recovery may have lost the adoption of an image.
        bool is_explained =
            recoveries_ > 0 || !HasReason(RpcStatusOf(status), v1::ERROR_REASON_HISTORY_COMPACTED);
        for (uint32_t index = 0; index < past->from.size(); ++index) {
          const PartitionId partition{TopicId(past->request.topic_id()), index};
          if (status.ok())
            oracle_.CheckHistory(partition, past->request, past->from[index], past->entries[index]);
          is_explained = is_explained || oracle_.MayBeCompacted(partition, past->request);
        }
        if (!is_explained)
          world_.failure.Report("history", past->request.ShortDebugString(),
                                " fails: ", status.error_message());
      });
}

void KeyUsers::Write(const controller::Topic& topic) {
  const std::string key = DrawKey(topic, std::nullopt);
  const PartitionId partition = PlaceOfKey(topic, key);
  const std::string other = DrawKey(topic, partition.index);
  KeyOracle::Txn txn{partition, RequestAbout<v1::TxnRequest>(topic, partition),
                     oracle_.Acknowledged(partition), world_.queue.now()};
  AddWrite(topic, key, &txn.request);
  if (prng_.Chance(400'000)) AddCondition(partition, key, &txn.request);
  if (other != key && prng_.Chance(300'000)) AddWrite(topic, other, &txn.request);
  if (other != key && prng_.Chance(300'000)) AddCondition(partition, other, &txn.request);
  if (prng_.Chance(50'000)) Chase(topic, key);
  Send(txn);
}

void KeyUsers::Send(const KeyOracle::Txn& txn) {
  oracle_.OnSent(txn);
  // A first attempt must not be delayed until a whole table of producers has written.
  const bool stamps = world_.options.producers.table_max >= 10'000 && prng_.Chance(400'000);
  if (stamps) {
    Commit(txn);
  } else {
    SendPlain(txn);
  }
}

void KeyUsers::SendPlain(const KeyOracle::Txn& txn) {
  Call<v1::TxnResponse>(txn.request,
                        [this, txn](const grpc::Status& status, const v1::TxnResponse& response) {
                          oracle_.OnAnswer(txn, status, response);
                        });
}

void KeyUsers::Commit(const KeyOracle::Txn& txn) {
  if (free_stamps_.empty()) free_stamps_.push_back({kKeyStampIds + stamp_ids_++, -1, 0});
  const auto write = std::make_shared<Stamped>(Stamped{txn, free_stamps_.back()});
  free_stamps_.pop_back();
  ++write->stamp.epoch;
  Attempt(write);
}

void KeyUsers::Attempt(const std::shared_ptr<Stamped>& write) {
  v1::CommitRequest request;
  *request.mutable_txn() = write->txn.request;
  request.mutable_producer()->set_producer_id(write->stamp.id);
  request.mutable_producer()->set_producer_epoch(write->stamp.epoch);
  request.mutable_producer()->set_base_sequence(0);
  request.set_retry(write->in_doubt);
  const int attempt = ++write->attempts;
  Call<v1::CommitResponse>(request, [this, write, attempt](const grpc::Status& status,
                                                           const v1::CommitResponse& response) {
    if (attempt == write->attempts) OnAttempt(write, status, response);
  });
  if (!prng_.Chance(300'000)) return;
  // The user loses its connection, and the node does not notice.
  const Duration most = world_.options.raft.election_timeout / (prng_.Chance(500'000) ? 1 : 50);
  world_.queue.After(prng_.Between(Duration::zero(), most),
                     [this, write, attempt, recoveries = recoveries_] {
                       if (attempt != write->attempts || recoveries != recoveries_) return;
                       OnAttempt(write, {grpc::StatusCode::UNAVAILABLE, ""}, {});
                     });
}

// Follows the rules of commit.proto.
void KeyUsers::OnAttempt(const std::shared_ptr<Stamped>& write, const grpc::Status& status,
                         const v1::CommitResponse& response) {
  const google::rpc::Status error = RpcStatusOf(status);
  const bool lacks_commit = status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
  write->in_doubt |= !status.ok() && !lacks_commit && !IsRefused(error);
  const bool is_certain =
      !write->in_doubt || status.ok() || HasReason(error, v1::ERROR_REASON_CONDITION_FAILED);
  if (!is_certain && !abandons_ && write->attempts < kCommitAttemptsMax &&
      !MetadataText(error, "final").has_value()) {
    return Attempt(write);
  }
  write->attempts = 0;
  if (response.duplicate() && !write->in_doubt) return Commit(write->txn);
  free_stamps_.push_back(write->stamp);
  if (!is_certain || (lacks_commit && abandons_)) return;
  if (lacks_commit) {
    SendPlain(write->txn);
  } else {
    oracle_.OnAnswer(write->txn, status, response.txn());
  }
}

// Most conditions hold when they are sent.
void KeyUsers::AddCondition(PartitionId partition, const std::string& key,
                            v1::TxnRequest* request) {
  v1::TxnRequest::Condition& condition = *request->add_conditions();
  condition.set_key(key);
  const std::optional<v1::KeyEntry> latest = oracle_.Latest(partition, key);
  if (!latest.has_value() || prng_.Chance(100'000)) return condition.set_if_absent(true);
  if (prng_.Chance(500'000)) {
    condition.set_if_version(latest->version());
  } else {
    condition.set_if_value(latest->value());
  }
}

void KeyUsers::AddWrite(const controller::Topic& topic, const std::string& key,
                        v1::TxnRequest* request) {
  if (prng_.Chance(200'000)) return request->add_deletes()->set_key(key);
  v1::TxnRequest::Put& put = *request->add_puts();
  put.set_key(key);
  const bool leases = topic.policy.leases_keys && !abandons_ && prng_.Chance(750'000);
  const bool renews = leases && prng_.Chance(600'000);
  put.set_value(renews ? "holder" : absl::StrCat("unique ", ++values_));
  if (!leases) return;
  const Duration ttl = world_.options.keys.ttl_max / (renews ? 1 : prng_.Between(1, 4));
  put.mutable_ttl()->set_seconds(ttl / std::chrono::seconds(1));
  put.mutable_ttl()->set_nanos(static_cast<int32_t>((ttl % std::chrono::seconds(1)).count()));
}

void KeyUsers::AbandonLeases() {
  abandons_ = true;
  lockers_.Heal();
  owners_.Stop();
  for (const auto& watcher : watchers_) watcher->Heal();
}

std::string KeyUsers::WhoLacksLock() {
  std::string missing = MayLag(world_.options) ? "" : lockers_.WhoStillWaits();
  if (missing.empty()) lockers_.Stop();
  return missing;
}

// A new leader may load its table only now, and sees the end of the grace at its next sweep.
Duration KeyUsers::LifeOf(Duration ttl) const {
  const SimOptions& options = world_.options;
  return (ttl + options.keys.grace_max + 3 * options.keys.sweep) * 11 / 10 +
         4 * options.raft.fetch_timeout + 8 * (options.disk.worn_extra + options.disk.slow_max);
}

std::string KeyUsers::WhatHasNotExpired() {
  const controller::Topic* topic = OldestKeyTopic(world_);
  std::string missing;
  for (uint32_t index = 0;
       topic != nullptr && topic->policy.leases_keys && index < topic->partition_count; ++index) {
    const PartitionId partition{topic->id, index};
    const std::pair now(world_.oracle.Committed(partition).EndPoint().epoch, world_.queue.now());
    for (const auto& [offset, ttl] : oracle_.Leases(partition)) {
      auto& [epoch, since] = waiting_since_.try_emplace({partition, offset}, now).first->second;
      if (epoch != now.first) std::tie(epoch, since) = now;
      missing = absl::StrCat(ToText(partition), " keeps the lease at ", offset.value());
      if (now.second > since + LifeOf(ttl) && !MayLag(world_.options))
        world_.failure.Report("lease", missing, " too long");
    }
  }
  return missing;
}

std::string KeyUsers::WhatIsMissing() {
  oracle_.Advance();
  if (calls_ + lockers_.calls() + owners_.calls() > 0)
    return "a call of KeyService is not answered";
  for (const auto& watcher : watchers_) {
    if (std::string missing = watcher->WhatIsMissing(); !missing.empty()) return missing;
  }
  return "";
}

void KeyUsers::OnRecovered() {
  ++recoveries_;
  oracle_.OnRecovered();
  lockers_.OnRecovered();
  // A recovery voids their grants and positions.
  owners_.Stop();
  for (const auto& watcher : watchers_) watcher->Reconnect();
}

size_t KeyUsers::pending() const {
  // Each partition may have a refresh, an expiry and a call of each user. The reads of a closed
  // stream wait for their deadlines.
  size_t each = 2 + 2 * (calls_ + lockers_.calls() + owners_.calls());
  for (const auto& watcher : watchers_) each += 2 * watcher->streams();
  return each * world_.catalog.partitions().size();
}

}  // namespace quorum::sim
