#include "tests/sim/oracles/oracle_keys.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "base/log/producer.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/rpc/call_error.h"

namespace quorum::sim {
namespace {

std::optional<std::string> HeaderOf(const DecodedRecord* record, const char* name) {
  for (size_t i = 0; record != nullptr && i < record->fields.headers.size(); ++i) {
    if (record->fields.headers[i].name == name) return record->fields.headers[i].value.value_or("");
  }
  return std::nullopt;
}

std::optional<Duration> TtlOf(const DecodedRecord* record) {
  int64_t ms = 0;
  if (!absl::SimpleAtoi(HeaderOf(record, "quorum.ttl.ms").value_or(""), &ms)) return std::nullopt;
  return std::chrono::milliseconds(ms);
}

int64_t MsOf(const google::protobuf::Timestamp& time) {
  return google::protobuf::util::TimeUtil::TimestampToMilliseconds(time);
}

std::string FirstValueOf(const v1::TxnRequest& request) {
  return request.puts().empty() ? "" : request.puts(0).value();
}

bool HasOwner(const v1::TxnRequest& request) {
  return std::any_of(request.conditions().begin(), request.conditions().end(),
                     [](const auto& condition) { return condition.has_if_owner(); });
}

// The seeds with owners never forget a producer.
bool IsBoundAt(const ReplicaLog& log, const v1::TxnRequest::Owner& owner, Offset end) {
  for (size_t i = log.CountBelow(end); i-- > 0;) {
    const BatchHeader header = quorum::HeaderOf(log[i]).value();
    for (const auto& [offset, binding] : header.bindings) {
      if (binding.producer_id == owner.producer_id()) {
        return binding.producer_epoch == owner.producer_epoch();
      }
    }
  }
  return false;
}

}  // namespace

const std::vector<DecodedRecord>& KeyOracle::Records(PartitionId partition) const {
  return world_.snapshots.Model(partition).records();
}

Offset KeyOracle::Acknowledged(PartitionId partition) const {
  const auto own = acknowledged_.find(partition);
  return std::max(world_.clients.AcknowledgedEnd(partition),
                  own == acknowledged_.end() ? Offset(0) : own->second);
}

std::vector<KeyOracle::State> KeyOracle::StatesOf(PartitionId partition, const std::string& key,
                                                  Offset from) const {
  std::vector<State> states = {nullptr};
  for (const DecodedRecord& record : Records(partition)) {
    if (record.fields.key != key) continue;
    if (record.offset < from) states.clear();
    states.push_back(record.fields.value.has_value() ? &record : nullptr);
  }
  return states;
}

std::map<std::string, KeyOracle::State> KeyOracle::Fold(PartitionId partition, Offset end) const {
  std::map<std::string, State> rows;
  for (const DecodedRecord& record : Records(partition)) {
    if (record.offset >= end) break;
    rows[*record.fields.key] = &record;
    if (!record.fields.value.has_value()) rows.erase(*record.fields.key);
  }
  return rows;
}

std::string KeyOracle::VersionOf(PartitionId partition, const DecodedRecord& record) const {
  const ReplicaLog& log = world_.oracle.Committed(partition);
  const Epoch epoch = log[log.CountBelow(record.offset)].epoch();
  return frontend::VersionOf(partition.topic, {record.offset, epoch, 0, {}, {}, {}});
}

std::optional<v1::KeyEntry> KeyOracle::Latest(PartitionId partition, const std::string& key) const {
  const State state = StatesOf(partition, key, kOffsetLimit).back();
  if (state == nullptr) return std::nullopt;
  v1::KeyEntry entry;
  entry.set_value(*state->fields.value);
  entry.set_version(VersionOf(partition, *state));
  return entry;
}

std::map<Offset, Duration> KeyOracle::Leases(PartitionId partition) const {
  std::map<Offset, Duration> leases;
  for (const auto& [key, row] : Fold(partition, kOffsetLimit)) {
    if (const std::optional<Duration> ttl = TtlOf(row)) leases[row->offset] = *ttl;
  }
  return leases;
}

void KeyOracle::CheckRead(PartitionId partition, const std::string& key, Offset from,
                          const v1::KeyEntry* entry) {
  world_.statistics.Add(Counter::kKeyReadsChecked);
  for (const State state : StatesOf(partition, key, from)) {
    if (state == nullptr && entry == nullptr) return;
    if (state != nullptr && entry != nullptr && state->offset == Offset(entry->offset()) &&
        state->fields.value == entry->value() && TtlOf(state).has_value() == entry->has_ttl() &&
        (!absl::StrContains(key, "/") || VersionOf(partition, *state) == entry->version())) {
      return;
    }
  }
  world_.failure.Report("keys", ToText(partition), " ", key, " is read as ",
                        entry == nullptr ? "absent" : entry->ShortDebugString(),
                        ", which it never was from ", from.value(), " on");
}

void KeyOracle::CheckListed(PartitionId partition, const std::string& prefix, Offset from,
                            const Map& listed) {
  for (const auto& [key, row] : Fold(partition, from)) {
    if (absl::StartsWith(key, prefix) && listed.count({partition.index, key}) == 0) {
      CheckRead(partition, key, from, nullptr);
    }
  }
}

void KeyOracle::CheckWatched(PartitionId partition, const std::string& prefix, Offset end,
                             const Map& watched) {
  world_.statistics.Add(Counter::kWatchedMapsChecked);
  const auto report = [&](const std::string& key, const char* why) {
    world_.failure.Report("watch", ToText(partition), " at ", end.value(), ": ", key, why);
  };
  if (end > world_.oracle.Committed(partition).end()) return report("", "is not committed");
  const std::map<std::string, State> rows = Fold(partition, end);
  for (const auto& [key, row] : rows) {
    if (!absl::StartsWith(key, prefix)) continue;
    const auto own = watched.find({partition.index, key});
    if (own == watched.end()) return report(key, " is missing");
    const bool is_same =
        row->offset == Offset(own->second.offset()) || HeaderOf(row, "quorum.renewal").has_value();
    if (!is_same || row->fields.value != own->second.value()) return report(key, " is outdated");
  }
  for (const auto& [name, entry] : watched) {
    if (name.first == partition.index && rows.count(name.second) == 0)
      report(name.second, " has no value");
  }
}

std::optional<std::vector<KeyOracle::State>> KeyOracle::HistoryOf(PartitionId partition,
                                                                  const v1::HistoryRequest& request,
                                                                  Offset image_end) const {
  const ReplicaLog& log = world_.oracle.Committed(partition);
  std::map<std::string, State> image = Fold(partition, image_end);
  std::vector<State> slice;
  for (const DecodedRecord& record : Records(partition)) {
    const bool is_restored = record.offset < log.origin().offset;
    const int64_t time_ms =
        is_restored ? 0 : log[log.CountBelow(record.offset)].base_timestamp_ms();
    const bool in_image = record.offset < image_end;
    if (request.has_until() && time_ms >= MsOf(request.until())) {
      return in_image ? std::nullopt : std::optional(slice);
    }
    const bool is_shown = in_image ? image[*record.fields.key] == &record
                                   : !HeaderOf(&record, "quorum.renewal").has_value();
    if (is_shown && time_ms >= MsOf(request.since()) &&
        absl::StartsWith(*record.fields.key, request.prefix()))
      slice.push_back(&record);
  }
  return slice;
}

void KeyOracle::CheckHistory(PartitionId partition, const v1::HistoryRequest& request, Offset from,
                             const std::vector<v1::KeyEntry>& entries) {
  world_.statistics.Add(Counter::kHistoriesChecked);
  const auto is_same = [](const v1::KeyEntry& entry, State record) {
    return Offset(entry.offset()) == record->offset && entry.key() == record->fields.key &&
           MsOf(entry.time()) == record->timestamp_ms &&
           (entry.deleted() ? !record->fields.value.has_value()
                            : frontend::ValueIn(entry) == record->fields.value);
  };
  const auto matches = [&](Offset image_end) {
    const auto slice = HistoryOf(partition, request, image_end);
    if (!slice.has_value()) return false;
    const auto [entry, record] =
        std::mismatch(entries.begin(), entries.end(), slice->begin(), slice->end(), is_same);
    return entry == entries.end() && (record == slice->end() || (*record)->offset >= from);
  };
  if (matches(world_.oracle.Committed(partition).origin().offset)) return;
  const LogModel& model = world_.snapshots.Model(partition);
  for (auto point = model.points().rbegin(); point != model.points().rend() && !request.has_since();
       ++point) {
    if (model.HasAdopted(point->first) && matches(point->first)) return;
  }
  world_.failure.Report("history", ToText(partition), " gives ", entries.size(),
                        " entries that are no slice of its log, for ", request.ShortDebugString());
}

bool KeyOracle::MayBeCompacted(PartitionId partition, const v1::HistoryRequest& request) const {
  const LogModel& model = world_.snapshots.Model(partition);
  const ImageId& image = model.now().adopted.image;
  // Any newer image overtakes a scan that begins with the snapshot.
  if (image.kind != ImageKind::kFold || !request.has_since())
    return image.kind != ImageKind::kEmpty;
  return model.points().at(image.end).summary.timestamp_ms >= MsOf(request.since());
}

bool KeyOracle::Holds(PartitionId partition, const v1::TxnRequest::Condition& condition,
                      State state) const {
  if (state == nullptr || condition.if_absent()) return state == nullptr && condition.if_absent();
  return condition.has_if_value() ? state->fields.value == condition.if_value()
                                  : VersionOf(partition, *state) == condition.if_version();
}

bool KeyOracle::HoldsAt(PartitionId partition, const v1::TxnRequest::Condition& condition,
                        Offset end) const {
  return condition.has_if_owner()
             ? IsBoundAt(world_.oracle.Committed(partition), condition.if_owner(), end)
             : Holds(partition, condition, StatesOf(partition, condition.key(), end).front());
}

void KeyOracle::CheckLogEnd(const Txn& txn, const v1::TxnRequest::Condition& failed,
                            const google::rpc::Status& error) {
  if (failed.has_if_owner()) world_.statistics.Add(Counter::kFencedTxnsRefused);
  const Offset end(MetadataNumber(error, "log_end").value_or(0));
  if (end >= txn.from && end <= world_.oracle.Committed(txn.partition).end() &&
      !HoldsAt(txn.partition, failed, end)) {
    return;
  }
  world_.failure.Report("txn", ToText(txn.partition), " ", failed.ShortDebugString(),
                        " has failed, and the committed log does not show that at ", end.value());
}

void KeyOracle::OnSent(const Txn& txn) {
  if (absl::StartsWith(FirstValueOf(txn.request), "unique"))
    unique_.emplace(FirstValueOf(txn.request), txn);
}

void KeyOracle::OnAnswer(const Txn& txn, const grpc::Status& status,
                         const v1::TxnResponse& response) {
  if (status.ok()) {
    const Offset base(response.entries(0).offset());
    acknowledged_[txn.partition] =
        std::max(Acknowledged(txn.partition), base + response.entries_size());
    return CheckCommitted(txn, base);
  }
  const google::rpc::Status error = RpcStatusOf(status);
  const auto sent = unique_.find(FirstValueOf(txn.request));
  if (sent != unique_.end() && IsRefused(error)) {
    sent->second.refused = true;
    for (const DecodedRecord& record : Records(txn.partition)) {
      if (record.fields.value == sent->first) CheckRecord(txn.partition, record);
    }
  }
  if (!HasReason(error, v1::ERROR_REASON_CONDITION_FAILED)) return;
  world_.statistics.Add(Counter::kFailedConditionsChecked);
  int index = 0;
  CHECK(absl::SimpleAtoi(ErrorInfoOf(error)->metadata().at("condition"), &index));
  // A queue refuses a key that is absent.
  if (index == 0 && txn.request.turn() == v1::TURN_YIELD) return;
  const v1::TxnRequest::Condition& condition = txn.request.conditions(index);
  if (HasOwner(txn.request)) return CheckLogEnd(txn, condition, error);
  for (const State state : StatesOf(txn.partition, condition.key(), txn.from)) {
    if (!Holds(txn.partition, condition, state)) return;
  }
  world_.failure.Report("txn", ToText(txn.partition), " ", condition.ShortDebugString(),
                        " has failed, and held from ", txn.from.value(), " on");
}

void KeyOracle::CheckCommitted(const Txn& txn, Offset base) {
  world_.statistics.Add(Counter::kTxnsChecked);
  const auto report = [&](const char* why) {
    world_.failure.Report("txn", ToText(txn.partition), " at ", base.value(), why,
                          txn.request.ShortDebugString());
  };
  if (base < txn.from) return report(" lies before its call: ");
  for (const v1::TxnRequest::Condition& condition : txn.request.conditions()) {
    if (condition.has_if_owner()) world_.statistics.Add(Counter::kFencedTxnsCommitted);
    if (!HoldsAt(txn.partition, condition, base)) return report(" has a false condition: ");
  }
  const Offset end = base + txn.request.puts_size() + txn.request.deletes_size();
  if (end > world_.oracle.Committed(txn.partition).end()) return report(" is not committed: ");
  for (const v1::TxnRequest::Put& put : txn.request.puts()) {
    const State state = StatesOf(txn.partition, put.key(), end).front();
    if (state == nullptr || state->offset < base || state->fields.value != put.value() ||
        TtlOf(state).has_value() != put.has_ttl()) {
      return report(" lacks a put: ");
    }
    if (!put.has_ttl()) continue;
    trusted_until_[{txn.partition, state->offset}] = txn.sent_at + *TtlOf(state) * 9 / 10;
    CheckExpiry({txn.partition, state->offset});
  }
  for (const v1::TxnRequest::Delete& deletion : txn.request.deletes()) {
    if (StatesOf(txn.partition, deletion.key(), end).front() != nullptr)
      report(" lacks a deletion: ");
  }
}

void KeyOracle::Advance() {
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    if (partition == kMetadataPartition) continue;
    for (size_t& next = checked_[partition]; next < Records(partition).size(); ++next) {
      CheckRecord(partition, Records(partition)[next]);
    }
  }
}

void KeyOracle::CheckRecord(PartitionId partition, const DecodedRecord& record) {
  const auto report = [&](const char* why) {
    world_.failure.Report("keys", ToText(partition), " the record at ", record.offset.value(), why);
  };
  if (const auto sent = unique_.find(record.fields.value.value_or("")); sent != unique_.end()) {
    if (sent->second.refused) return report(" was refused");
    if (std::exchange(sent->second.stored_at, record.offset).value_or(record.offset) !=
        record.offset) {
      return report(" is stored twice");
    }
    CheckCommitted(sent->second, record.offset);
  }
  const State before = StatesOf(partition, *record.fields.key, record.offset).front();
  if (HeaderOf(&record, "quorum.renewal").has_value() &&
      (before == nullptr || before->fields.value != record.fields.value ||
       TtlOf(before) != TtlOf(&record))) {
    return report(" is marked as a renewal, and changes its key");
  }
  if (!HeaderOf(&record, "quorum.expired").has_value()) return;
  if (!TtlOf(before).has_value()) return report(" expires a key that has no lease");
  expired_by_.try_emplace({partition, before->offset}, world_.queue.now());
  CheckExpiry({partition, before->offset});
}

void KeyOracle::CheckExpiry(const Place& lease) {
  if (trusted_until_.count(lease) == 0 || expired_by_.count(lease) == 0) return;
  world_.statistics.Add(Counter::kExpiriesChecked);
  if (expired_by_[lease] >= trusted_until_[lease]) return;
  world_.failure.Report("lease", ToText(lease.first), " the record at ", lease.second.value(),
                        " has expired too early");
}

void KeyOracle::OnRecovered() {
  acknowledged_.clear();
  unique_.clear();
  checked_.clear();
  trusted_until_.clear();
  expired_by_.clear();
}

}  // namespace quorum::sim
