#include "tests/sim/oracles/oracle_clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"

namespace quorum::sim {
namespace {

constexpr size_t kDigits = 16;

}  // namespace

std::string EncodePayload(uint64_t attempt, size_t size) {
  std::string payload = absl::StrCat(absl::Hex(attempt, absl::kZeroPad16));
  payload.resize(std::max(size, kDigits), '.');
  return payload;
}

uint64_t DecodePayload(const std::string& payload) {
  uint64_t attempt = 0;
  if (payload.size() < kDigits) return 0;
  return absl::SimpleHexAtoi(payload.substr(0, kDigits), &attempt) ? attempt : 0;
}

std::vector<RecordFields> MakeRecords(const std::string& payload, int64_t records, uint64_t keys,
                                      Prng& prng) {
  std::vector<RecordFields> made;
  for (int64_t i = 0; i < records; ++i) {
    RecordFields& record = made.emplace_back();
    // High keys are rare, so that their records outlive several folds.
    record.key = absl::StrCat(prng.Below(1 + prng.Below(keys)));
    if (i == 0 || prng.Chance(600'000)) record.value = payload;
  }
  return made;
}

BatchDraft MakeDraft(const std::string& payload, int64_t records, uint64_t keys, int64_t now_ms,
                     Prng& prng) {
  RecordsBuilder builder;
  for (const RecordFields& record : MakeRecords(payload, records, keys, prng)) builder.Add(record);
  return builder.Finish(now_ms);
}

void ClientOracle::OnAppendSent(uint64_t attempt, PartitionId partition, int records,
                                const AppendConditions& conditions) {
  Attempt sent;
  sent.partition = partition;
  sent.records = records;
  sent.conditions = conditions;
  sent.sent_at = oracle_.Committed(partition).end();
  attempts_.emplace(attempt, sent);
}

void ClientOracle::OnAppendDone(uint64_t id, const shard::AppendResult& result) {
  Attempt& attempt = attempts_.at(id);
  if (attempt.outcome != Outcome::kPending) {
    failure_.Report("I9", ToText(attempt.partition), " append ", id, " is answered twice");
    return;
  }
  switch (result.outcome) {
    case shard::AppendResult::Outcome::kCommitted:
      attempt.outcome = Outcome::kCommitted;
      attempt.base_offset = result.base_offset;
      attempt.epoch = result.epoch;
      acknowledged_.push_back(id);
      acknowledged_ends_[attempt.partition] =
          std::max(acknowledged_ends_[attempt.partition], result.base_offset + attempt.records);
      statistics_.Add(Counter::kAppendsCommitted);
      return;
    case shard::AppendResult::Outcome::kRefused:
      attempt.outcome = Outcome::kRefused;
      if (result.refusal == shard::AppendRefusal::kOffsetMismatch) {
        mismatched_.emplace_back(id, result);
      }
      statistics_.Add(Counter::kAppendsRefused);
      return;
    case shard::AppendResult::Outcome::kUnknown:
      OnAppendLost(id);
      return;
  }
}

void ClientOracle::OnAppendLost(uint64_t id) {
  attempts_.at(id).outcome = Outcome::kUnknown;
  statistics_.Add(Counter::kAppendsUnknown);
}

void ClientOracle::OnRecovered(PartitionId partition, Offset from) {
  for (auto& [id, attempt] : attempts_) {
    const bool lost = attempt.partition == partition && attempt.outcome == Outcome::kCommitted &&
                      attempt.base_offset >= from;
    if (lost) attempt.outcome = Outcome::kUnknown;
  }
  acknowledged_ends_[partition] = std::min(acknowledged_ends_[partition], from);
}

void ClientOracle::OnRead(NodeId node, PartitionId partition, Offset from,
                          const shard::ReadResult& result) {
  shown_.push_back(Shown{node, partition, from, result});
}

void ClientOracle::OnDescribe(NodeId node, const shard::PartitionDescription& description) {
  statistics_.Add(Counter::kDescribes);
  const auto& partitions = oracle_.partitions();
  const auto partition = partitions.find(description.partition);
  if (partition == partitions.end() || !description.hint.leader.has_value()) return;
  const auto led = partition->second.leaders.find(description.hint.epoch);
  if (led != partition->second.leaders.end() && led->second.leader == *description.hint.leader) {
    return;
  }
  failure_.Report("I1", ToText(description.partition), " node ", node.value(), " names ",
                  ToText(*description.hint.leader), " as leader of epoch ",
                  description.hint.epoch.value());
}

Offset ClientOracle::AcknowledgedEnd(PartitionId partition) const {
  const auto found = acknowledged_ends_.find(partition);
  return found == acknowledged_ends_.end() ? Offset(0) : found->second;
}

void ClientOracle::OnNewest(NodeId node, Offset acknowledged,
                            const shard::PartitionDescription& description) {
  // A node that does not lead, or cannot prove it, says nothing about the newest records.
  if (description.error != raft::RaftError::kNone) return;
  if (description.role != raft::RoleKind::kLeader || !description.high_watermark.has_value()) {
    return;
  }
  statistics_.Add(Counter::kLinearizableAnswers);
  if (*description.high_watermark >= acknowledged) return;
  failure_.Report("stale", ToText(description.partition), " node ", node.value(),
                  " answers with the watermark ", description.high_watermark->value(),
                  ", and an append below ", acknowledged.value(), " was acknowledged before");
}

void ClientOracle::AfterRound() {
  for (const uint64_t id : acknowledged_) CheckAcknowledged(id, attempts_.at(id));
  acknowledged_.clear();
  for (const auto& [id, result] : mismatched_) CheckMismatch(attempts_.at(id), result);
  mismatched_.clear();
  for (const Shown& shown : shown_) CheckShown(shown);
  shown_.clear();
}

void ClientOracle::CheckAcknowledged(uint64_t id, const Attempt& attempt) {
  const RecordBatch* batch = oracle_.Committed(attempt.partition).StartingAt(attempt.base_offset);
  if (batch == nullptr || batch->epoch() != attempt.epoch ||
      batch->record_count() != static_cast<uint32_t>(attempt.records)) {
    failure_.Report("I9", ToText(attempt.partition), " append ", id, " is acknowledged at ",
                    attempt.base_offset.value(), " of epoch ", attempt.epoch.value(),
                    " and is not committed there");
  }
  if (attempt.base_offset < attempt.sent_at) {
    failure_.Report("I18", ToText(attempt.partition), " append ", id, " was sent when ",
                    attempt.sent_at.value(), " was committed, and lies at ",
                    attempt.base_offset.value());
  }
  CheckConditions(id, attempt);
}

void ClientOracle::CheckConditions(uint64_t id, const Attempt& attempt) {
  if (attempt.conditions.expected_offset.has_value()) statistics_.Add(Counter::kConditionsMet);
  const auto& [expected, epoch, same_keys] = attempt.conditions;
  if (same_keys && oracle_.Committed(attempt.partition).HasData(*expected, attempt.base_offset)) {
    statistics_.Add(Counter::kConditionsMetBesideOtherKeys);
  }
  const std::string why = WhyNotThere(attempt.conditions, oracle_.Committed(attempt.partition),
                                      attempt.base_offset, attempt.epoch);
  if (why.empty()) return;
  failure_.Report("condition", ToText(attempt.partition), " append ", id, " ", why);
}

void ClientOracle::CheckMismatch(const Attempt& attempt, const shard::AppendResult& result) {
  statistics_.Add(Counter::kConditionsMissed);
  const std::string why = WhyNoMismatch(*attempt.conditions.expected_offset,
                                        oracle_.Committed(attempt.partition), result);
  if (!why.empty()) failure_.Report("condition", ToText(attempt.partition), " ", why);
}

void ClientOracle::CheckShown(const Shown& shown) {
  const ReplicaLog& committed = oracle_.Committed(shown.partition);
  const shard::ReadResult& result = shown.result;
  if (result.exposed > committed.end()) {
    failure_.Report("I14", ToText(shown.partition), " node ", shown.node.value(), " shows up to ",
                    result.exposed.value(), "; committed is ", committed.end().value());
  }
  // A reader is not told of trimmed control records.
  const bool skips =
      shown.from < result.log_start && !committed.HasData(shown.from, result.log_start);
  const Offset from = skips ? result.log_start : shown.from;
  if (result.batches.empty() && !result.below_log_start && committed.HasData(from, result.next)) {
    failure_.Report("I14", ToText(shown.partition), " node ", shown.node.value(),
                    " moves a reader silently from ", from.value(), " to ", result.next.value());
  }
  Offset next = from;
  for (const RecordBatch& batch : result.batches) {
    statistics_.Add(Counter::kBatchesRead);
    const bool first = next == from && batch.base_offset() <= next;
    const RecordBatch* known = committed.StartingAt(batch.base_offset());
    if (!first && batch.base_offset() != next) {
      failure_.Report("I14", ToText(shown.partition), " node ", shown.node.value(),
                      " leaves out the records from ", next.value());
    } else if (known == nullptr || !IsSame(*known, batch)) {
      failure_.Report("I14", ToText(shown.partition), " node ", shown.node.value(),
                      " shows a record at ", batch.base_offset().value(),
                      " that is not the committed one");
    }
    next = batch.next_offset();
  }
  if (!result.batches.empty() && result.next != next) {
    failure_.Report("I14", ToText(shown.partition), " the next offset is not behind the records");
  }
}

void ClientOracle::Account(PartitionId partition, const RecordBatch& batch) {
  // The ProducerOracle checks the batches of producers.
  const bool stamped = batch.producer().has_value();
  if (batch.control() || (stamped && !IsOneShot(*batch.producer()))) return;
  const auto records = DecodeRecords(batch);
  if (!records.ok()) {
    failure_.Report("I18", ToText(partition), " the records at ", batch.base_offset().value(),
                    " cannot be read");
    return;
  }
  // The KeyOracle checks what KeyService writes.
  if (absl::StrContains(records->front().fields.key.value_or(""), "/")) return;
  const uint64_t id = DecodePayload(records->front().fields.value.value_or(""));
  const auto found = attempts_.find(id);
  if (found == attempts_.end() || found->second.partition != partition) {
    failure_.Report("I18", ToText(partition), " nobody sent the record at ",
                    batch.base_offset().value());
    return;
  }
  Attempt& attempt = found->second;
  // A partition that has forgotten a producer takes its batch again. The ProducerOracle checks
  // that.
  attempt.found = stamped ? 1 : attempt.found + 1;
  if (!stamped && attempt.outcome == Outcome::kCommitted &&
      attempt.base_offset != batch.base_offset()) {
    failure_.Report("I18", ToText(partition), " append ", id, " was acknowledged at ",
                    attempt.base_offset.value(), " and lies at ", batch.base_offset().value());
  }
  if (attempt.outcome != Outcome::kUnknown) return;
  attempt.base_offset = batch.base_offset();
  attempt.epoch = batch.epoch();
  CheckConditions(id, attempt);
}

void ClientOracle::CheckOutcome(uint64_t id, const Attempt& attempt) {
  switch (attempt.outcome) {
    case Outcome::kPending:
      failure_.Report("liveness", ToText(attempt.partition), " append ", id, " was never answered");
      return;
    case Outcome::kCommitted:
      if (attempt.found == 1) return;
      failure_.Report("I18", ToText(attempt.partition), " append ", id,
                      " was acknowledged and is in the log ", attempt.found, " times");
      return;
    case Outcome::kRefused:
      if (attempt.found == 0) return;
      failure_.Report("I9", ToText(attempt.partition), " append ", id,
                      " was refused and is in the log");
      return;
    case Outcome::kUnknown:
      statistics_.Add(attempt.found > 0 ? Counter::kUnknownCommitted : Counter::kUnknownLost);
      if (attempt.found <= 1) return;
      failure_.Report("I18", ToText(attempt.partition), " append ", id, " is in the log ",
                      attempt.found, " times");
      return;
  }
}

void ClientOracle::Finish() {
  for (const auto& [partition, view] : oracle_.partitions()) {
    // The controller writes the catalog itself, so its records are no client's appends.
    if (partition == kMetadataPartition) continue;
    for (size_t i = 0; i < view.committed.size(); ++i) Account(partition, view.committed[i]);
  }
  for (const auto& [id, attempt] : attempts_) CheckOutcome(id, attempt);
}

}  // namespace quorum::sim
