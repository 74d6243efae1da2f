#include "tests/sim/oracles/oracle_snapshots.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "base/log/producer.h"
#include "base/overloaded.h"

namespace quorum::sim {

namespace {

// Whether a program of format level 0 could not read the write.
bool NeedsPoints(const storage::Write& write) {
  return std::visit(Overloaded{
                        [](const storage::AppendBatch& append) {
                          return append.batch.control() &&
                                 HeaderOf(append.batch).value().point != nullptr;
                        },
                        [](const storage::PutElectionState& put) {
                          return put.election.promised_end.has_value();
                        },
                        [](const storage::PutPoint&) { return true; },
                        [](const storage::TrimLog&) { return true; },
                        [](const storage::ReplaceLog&) { return true; },
                        [](const auto&) { return false; },
                    },
                    write);
}

// The first part in which a state differs from that of the model; null if there is none.
const char* WrongPart(const PointState& state, const PointState& naive) {
  if (state.summary.data_end != naive.summary.data_end) return "end of the client records";
  if (state.summary.bytes != naive.summary.bytes) return "size";
  if (state.epoch != naive.epoch) return "epoch";
  if (state.summary.timestamp_ms != naive.summary.timestamp_ms ||
      state.max_timestamp_ms != naive.max_timestamp_ms || state.time_ms != naive.time_ms)
    return "time";
  if (state.voters != naive.voters) return "voter set";
  if (state.producers != naive.producers) return "producer";
  if (state.batch_epochs != naive.batch_epochs) return "epoch of a batch";
  if (!(state.offer == naive.offer)) return "offer";
  return state.adopted == naive.adopted ? nullptr : "adoption";
}

}  // namespace

const LogModel& SnapshotOracle::Model(PartitionId partition) {
  std::optional<LogModel>& model = histories_[partition].model;
  if (!model.has_value())
    model.emplace(&oracle_.Committed(partition), options_.producers.expiry,
                  options_.producers.table_max);
  model->Advance();
  return *model;
}

Duration SnapshotOracle::InWorld(Duration local) const {
  return options_.Has(FaultKind::kClock) ? 2 * local + std::chrono::microseconds(1) : local;
}

int64_t SnapshotOracle::SkewMs() const {
  if (!options_.Has(FaultKind::kClock)) return 0;
  return options_.snapshots.config.clock_skew_max / std::chrono::milliseconds(1);
}

void SnapshotOracle::OnPolicy(TopicId topic, const CleanupPolicy& policy) {
  std::vector<Setting>& settings = settings_[topic];
  if (!settings.empty()) settings.back().replaced_at = queue_.now();
  settings.push_back(Setting{policy});
}

void SnapshotOracle::OnTrimAsked(PartitionId partition, Offset before) {
  Offset& asked = histories_[partition].trim_asked;
  asked = std::max(asked, before);
}

void SnapshotOracle::OnHeld(const ReplicaKey& key, PartitionId partition, const ImageId& image,
                            const std::string* bytes) {
  HeldImage& held = histories_[partition].images[image];
  held.holders.insert(key);
  if (bytes == nullptr || held.bytes == *bytes) return;
  held.bytes = *bytes;
  if (bytes->size() == image.size && DigestOf(*bytes) == image.digest) return;
  failure_.Report("I21", ToText(partition), " ", ToText(key),
                  " holds wrong bytes for the image at ", image.end.value());
}

bool SnapshotOracle::HasHeld(PartitionId partition, const ImageId& image,
                             const std::vector<ReplicaKey>& replicas) {
  const std::set<ReplicaKey>& holders = histories_[partition].images[image].holders;
  return std::any_of(replicas.begin(), replicas.end(),
                     [&](const ReplicaKey& key) { return holders.count(key) > 0; });
}

void SnapshotOracle::OnSubmit(const ReplicaKey& key, const storage::WriteSet& set,
                              uint32_t committed_level) {
  uint32_t& stored = levels_[key];
  bool compresses = false;
  for (const storage::Write& write : set.writes) {
    if (const auto* put = std::get_if<storage::PutFormatLevel>(&write)) stored = put->level;
    const auto* append = std::get_if<storage::AppendBatch>(&write);
    compresses = compresses || (append != nullptr && append->batch.is_compressed());
    if (NeedsPoints(write)) writes_.push_back(write);
  }
  if (stored < kFormatLevelMin || stored > std::max(kFormatLevelMin, committed_level) ||
      (compresses && committed_level < kFormatLevelMin)) {
    failure_.Report("format level", ToText(key),
                    " writes what an older program cannot read; stored is level ", stored,
                    ", committed is ", committed_level);
  }
}

void SnapshotOracle::OnRecovered(PartitionId partition, Offset from) {
  History& history = histories_[partition];
  const std::optional<LogModel> lost = std::move(history.model);
  history.model.emplace(&oracle_.Committed(partition), options_.producers.expiry,
                        options_.producers.table_max);
  if (lost.has_value()) history.model->KeepAdoptions(*lost, from);
  history.states.erase(history.states.lower_bound(from), history.states.end());
}

void SnapshotOracle::OnRead(NodeId node, PartitionId partition, Offset from, bool continues,
                            const shard::ReadResult& result) {
  if (!options_.beyond_tolerance) reads_.push_back(Read{node, partition, from, continues, result});
}

void SnapshotOracle::AfterRound(const ReplicaKey& key, int64_t wall_ms) {
  // Such a run may have two histories of a log, and partitions that the oracles do not know.
  if (options_.beyond_tolerance) writes_.clear();
  for (const storage::Write& write : writes_) {
    std::visit(
        Overloaded{
            [&](const storage::AppendBatch& append) { CheckNewPoint(key, append, wall_ms); },
            [&](const storage::PutPoint& put) { CheckState(key, put.partition, put.state); },
            [&](const storage::TrimLog& trim) { CheckStart(key, trim.partition, trim.start); },
            [&](const storage::ReplaceLog& put) { CheckStart(key, put.partition, put.start); },
            [](const auto&) {},
        },
        write);
  }
  writes_.clear();
  for (const Read& read : reads_) CheckRead(read);
  reads_.clear();
  losses_.clear();
}

void SnapshotOracle::CheckState(const ReplicaKey& key, PartitionId partition,
                                const SharedPoint& state) {
  const std::map<Offset, PointState>& points = Model(partition).points();
  const auto naive = points.find(state->offset());
  const char* wrong = naive == points.end() ? "offset" : WrongPart(*state, naive->second);
  const SharedPoint& first =
      histories_[partition].states.emplace(state->offset(), state).first->second;
  if (wrong == nullptr && first->summary.digest != state->summary.digest) wrong = "digest";
  if (wrong == nullptr && first->candidates != state->candidates) wrong = "list of points";
  if (wrong == nullptr) return;
  failure_.Report("I19", ToText(partition), " ", ToText(key), " has a wrong ", wrong,
                  " in the state at ", state->offset().value());
}

void SnapshotOracle::CheckStart(const ReplicaKey& key, PartitionId partition,
                                const LogStart& start) {
  const LogModel& model = Model(partition);
  const Offset offset = start.point().offset;
  if (!model.HasAdopted(offset) || !model.HasAdopted(start.image)) {
    failure_.Report("I20", ToText(partition), " ", ToText(key), " starts at ", offset.value(),
                    " with the image at ", start.image.end.value(),
                    ", and no committed record says so");
  }
  if (oracle_.Committed(partition).HasData(start.image.end, offset)) {
    failure_.Report("I20", ToText(partition), " ", ToText(key),
                    " drops records between its image at ", start.image.end.value(),
                    " and its start ", offset.value());
  }
  if (start.state != nullptr) CheckState(key, partition, start.state);
}

void SnapshotOracle::CheckNewPoint(const ReplicaKey& leader, const storage::AppendBatch& append,
                                   int64_t wall_ms) {
  const PartitionId partition = append.partition;
  const Offset offset = append.batch.base_offset();
  History& history = histories_[partition];
  const PartitionView& view = oracle_.partitions().at(partition);
  const ReplicaLog& log = view.replicas.at(leader).submitted;
  // The replica may have been buried later in this round.
  if (!history.judged.insert({offset, append.batch.epoch()}).second || log.end() <= offset) return;
  statistics_.Add(Counter::kPoints);
  const LogPoint point = *HeaderOf(append.batch).value().point;
  if (point.time_ms.has_value() && (point.time_ms < wall_ms || point.time_ms > wall_ms + SkewMs() ||
                                    !ClocksAgree(leader, partition, wall_ms))) {
    failure_.Report("retention", ToText(partition), " the point at ", offset.value(),
                    " has a time that no majority shares");
  }
  if (point.offer.has_value() && point.offer->image.kind == ImageKind::kFold) {
    CheckFoldOffer(partition, log, offset, point.offer->image.end, wall_ms);
  }
  if (!point.adopt.has_value() || Model(partition).HasAdopted(point.adopt->image)) return;
  const ImageId& image = point.adopt->image;
  if (image.kind == ImageKind::kUpload) CheckUploader(partition, log, offset, image);
  if (image.kind != ImageKind::kEmpty) return CheckImage(leader, partition, image);
  if (!log.HasData(history.deletable, image.end)) return;
  history.deletable = image.end;
  const std::optional<Counter> why = WhyDeletable(leader, partition, image.end, wall_ms);
  if (why.has_value()) return statistics_.Add(*why);
  failure_.Report("retention", ToText(partition), " ", ToText(leader),
                  " deletes the records below ", image.end.value(), ", which are too young");
}

// The leader may have changed the voters in this round, after its decision.
bool SnapshotOracle::HasMajority(const ReplicaKey& leader, PartitionId partition,
                                 const std::function<bool(const Voter&)>& agrees) const {
  const auto is_majority = [&](const VoterSet& voters) {
    const auto agreeing = std::count_if(voters.begin(), voters.end(), agrees);
    return static_cast<size_t>(agreeing) >= voters.Majority();
  };
  const PartitionView& view = oracle_.partitions().at(partition);
  return is_majority(view.VotersOf(view.replicas.at(leader).submitted)) ||
         is_majority(view.CommittedVoters());
}

void SnapshotOracle::CheckImage(const ReplicaKey& leader, PartitionId partition,
                                const ImageId& image) {
  if (image.kind == ImageKind::kFold) statistics_.Add(Counter::kFoldsAdopted);
  const HeldImage& held = histories_[partition].images[image];
  const auto holds = [&](const Voter& voter) { return held.holders.count(voter.key) > 0; };
  Table table;
  std::string wrong;
  if (!HasMajority(leader, partition, holds)) {
    wrong = "is not on the disks of a majority of the voters";
  } else if (!held.bytes.has_value() || !table.ApplyImage(*held.bytes, image.end)) {
    wrong = "is malformed";
  } else {
    wrong = table.Difference(Model(partition).Fold(Offset(0), image.end));
  }
  if (wrong.empty()) return;
  failure_.Report("I21", ToText(partition), " the adopted image at ", image.end.value(), " ",
                  wrong);
}

void SnapshotOracle::CheckUploader(PartitionId partition, const ReplicaLog& log, Offset adopted_at,
                                   const ImageId& image) {
  const ProducerStamp& stamp = uploaders_.at(image);
  for (size_t i = 0; i < log.CountBelow(adopted_at); ++i) {
    if (!log[i].control()) continue;
    const BatchHeader header = HeaderOf(log[i]).value();
    for (const auto& [offset, binding] : header.bindings) {
      if (binding.producer_id != stamp.id || binding.producer_epoch <= stamp.epoch) continue;
      failure_.Report("upload", ToText(partition), " an upload is adopted at ", adopted_at.value(),
                      ", and its producer was fenced at ", offset.value());
    }
  }
  // A leader cannot see the batches below its start. There the upload can split only control
  // records, because CheckStart allows no others between an image and its start.
  const bool trimmed = image.end <= Model(partition).now().adopted.start;
  if (!trimmed && image.end != log.origin().offset && log.EndingAt(image.end) == nullptr) {
    failure_.Report("upload", ToText(partition), " an upload ends inside of a batch, at ",
                    image.end.value());
  }
}

// A reading may be as old as the run, and a clock may run twice as fast as the world.
bool SnapshotOracle::ClocksAgree(const ReplicaKey& leader, PartitionId partition, int64_t wall_ms) {
  const int64_t margin =
      (options_.snapshots.config.clock_skew_max + 2 * queue_.now()) / std::chrono::seconds(1) + 2;
  return HasMajority(leader, partition, [&](const Voter& voter) {
    const std::set<int64_t>& told = clocks_[voter.key.id];
    return voter.key == leader ||
           told.lower_bound(wall_ms / 1'000 - margin) != told.upper_bound(wall_ms / 1'000 + margin);
  });
}

std::optional<Counter> SnapshotOracle::WhyDeletable(const ReplicaKey& leader, PartitionId partition,
                                                    Offset end, int64_t wall_ms) {
  const ReplicaLog& log = oracle_.partitions().at(partition).replicas.at(leader).submitted;
  if (!log.HasData(histories_[partition].trim_asked, end)) return Counter::kDeletionsOnRequest;
  const auto [left, age_ms] = DepthOf(partition, log, end, wall_ms);
  for (const auto& [policy, replaced_at] : settings_[partition.topic]) {
    if (replaced_at < queue_.now() - InWorld(2 * options_.snapshots.renewal_period)) continue;
    if (policy.retention_bytes.has_value() && left >= policy.retention_bytes)
      return Counter::kDeletionsBySize;
    if (policy.retention_ms.has_value() && age_ms >= policy.retention_ms &&
        ClocksAgree(leader, partition, wall_ms))
      return Counter::kDeletionsByAge;
  }
  return std::nullopt;
}

std::pair<uint64_t, std::optional<int64_t>> SnapshotOracle::DepthOf(PartitionId partition,
                                                                    const ReplicaLog& log,
                                                                    Offset end, int64_t wall_ms) {
  uint64_t left = 0;
  for (size_t i = log.CountBelow(end); i < log.size(); ++i) left += log[i].size();
  // The records are at least as old as each point that follows them.
  std::optional<int64_t> age_ms;
  for (const auto& [offset, state] : Model(partition).points()) {
    if (!state.time_ms.has_value() || log.HasData(offset, end)) continue;
    age_ms = std::max(age_ms, std::optional<int64_t>(wall_ms + SkewMs() - *state.time_ms));
  }
  return {left, age_ms};
}

void SnapshotOracle::CheckRead(const Read& read) {
  const shard::ReadResult& result = read.result;
  const ImageId& image = result.image;
  const char* wrong = nullptr;
  if (!Model(read.partition).HasAdopted(image)) {
    wrong = "is told of an image that is not adopted";
  } else if (result.below_log_start) {
    const bool needed = read.from < image.end || result.fate == shard::PositionFate::kTrimmed;
    if (!needed || result.next != image.end || !result.batches.empty())
      wrong = "gets a wrong reset";
  } else if (!read.continues && image.kind == ImageKind::kEmpty && !result.batches.empty() &&
             oracle_.Committed(read.partition).HasData(read.from, image.end)) {
    wrong = "gets deleted records";
  }
  if (wrong != nullptr) {
    failure_.Report("I21", ToText(read.partition), " a reader at ", read.from.value(), " ", wrong,
                    "; the image ends at ", image.end.value());
  }
  if (result.as_of.has_value()) CheckAge(read);
}

// Some replica must have led since the named moment, with a watermark that the answer covers. That
// leader may have been replaced without knowing it.
void SnapshotOracle::CheckAge(const Read& read) {
  statistics_.Add(Counter::kAgesChecked);
  const WorldTime moment = queue_.now() - InWorld(*read.result.as_of);
  // A leader counts as current although it shows only what its own disk has synced.
  const std::optional<ReplicaKey>& leader = read.result.hint.leader;
  const bool leads = leader.has_value() && leader->id == read.node;
  const Offset covered =
      leads ? read.result.high_watermark.value_or(read.result.exposed) : read.result.exposed;
  for (const auto& [epoch, led] : oracle_.partitions().at(read.partition).leaders) {
    if (led.ended < moment || led.watermarks.empty()) continue;
    auto then = std::lower_bound(led.watermarks.begin(), led.watermarks.end(),
                                 std::make_pair(moment, Offset(0)));
    if (then != led.watermarks.begin()) --then;
    if (then->second <= covered) return;
  }
  failure_.Report("as_of", ToText(read.partition), " node ", read.node.value(), " shows ",
                  read.result.exposed.value(), " as of ", read.result.as_of->count() / 1'000,
                  " microseconds ago; every leader was further then");
}

}  // namespace quorum::sim
