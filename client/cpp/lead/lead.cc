#include "client/lead.h"

#include <utility>

#include "base/check.h"
#include "base/system_clock.h"
#include "client/append_spec.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/lead/member_core.h"
#include "client/cpp/lead/member_waits.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

ProducerOptions ProducerOptionsOf(const LeadOptions& lead,
                                  const std::shared_ptr<MemberWaits>& waits) {
  ProducerOptions options;
  // The producer only adopts grants, so it never sends this name.
  options.name = "lead";
  options.timeout = AppendTimeOf(lead);
  options.on_retry = [waits, on_retry = lead.on_retry](const RetryNotice& notice) {
    waits->NoteAppendRetry(notice.error.ToString(), SystemClock().Now());
    if (on_retry) on_retry(notice);
  };
  return options;
}

void AddWrite(std::string key, std::optional<std::string> value, KeyTxn* txn) {
  if (value.has_value()) {
    txn->puts.push_back({std::move(key), *std::move(value)});
  } else {
    txn->deletes.push_back(std::move(key));
  }
}

}  // namespace

void Shard::AwaitEnd() {
  while (!AwaitEnd(kTimeMax)) {
  }
}

std::set<std::string> Shard::AwaitChanges() { return AwaitChanges(kTimeMax); }

const TableRow* Shard::Find(const std::string& key) const {
  const auto found = table().rows.find(key);
  return found == table().rows.end() ? nullptr : &found->second;
}

AppendOutcome Shard::Put(std::string key, std::string value) {
  return Append({RecordOf(std::move(key), std::move(value))});
}

AppendOutcome Shard::Delete(std::string key) {
  v1::Record tombstone;
  tombstone.set_key(std::move(key));
  return Append({std::move(tombstone)});
}

AppendOutcome Shard::CompareAndSet(std::string key, std::optional<std::string> old,
                                   std::optional<std::string> value, std::vector<v1::Record> also) {
  KeyTxn txn;
  txn.conditions.emplace_back(key, old.has_value() ? IfValue(*std::move(old)) : IfAbsent());
  AddWrite(std::move(key), std::move(value), &txn);
  for (const v1::Record& record : also) {
    if (!record.has_key() || !record.headers().empty() || record.has_timestamp_ms()) {
      return Refused{
          NotSentError(google::rpc::INVALID_ARGUMENT,
                       "a record of `also` needs a key, and can have neither headers nor "
                       "a timestamp, because a Txn stores only keys and values")};
    }
    AddWrite(record.key(), record.has_value() ? std::optional(record.value()) : std::nullopt, &txn);
  }
  const Result<std::vector<KeyEntry>> written = Txn(std::move(txn));
  if (!written.ok()) return OutcomeOf(written.error());
  const KeyEntry& first = written.value().front();
  return Committed{first.offset, first.leader_epoch, std::nullopt, false,
                   grant().producer.topic_id};
}

Member::Member(const QuorumClient& client, std::string topic, LeadOptions options, Work work)
    : waits_(std::make_shared<MemberWaits>()),
      producer_(client, ProducerOptionsOf(options, waits_)),
      core_(std::make_shared<MemberCore>(client.core(), producer_, waits_, std::move(topic),
                                         std::move(options), std::move(work))) {
  core_->loop().Post([core = core_] { core->Start(); });
}

Member::~Member() {
  Leave();
  Wait();
}

void Member::Leave() {
  core_->loop().Post([core = core_] { core->Leave(); });
}

std::optional<Error> Member::Wait() {
  while (!AwaitEnd(kTimeMax)) {
  }
  return core_->error();
}

bool Member::AwaitEnd(Duration time_max) {
  CHECK(!core_->loop().OnLoopThread()) << "a callback may not block";
  return core_->AwaitEnd(time_max);
}

bool Member::has_joined() const { return core_->has_joined(); }

const std::string& Member::id() const { return core_->id(); }

}  // namespace quorum::client
