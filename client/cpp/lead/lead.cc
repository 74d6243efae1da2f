#include "client/lead.h"

#include <utility>

#include "client/append_spec.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/lead/member_core.h"
#include "client/cpp/lead/member_waits.h"
#include "client/quorum_client.h"
#include "service/base/check.h"
#include "service/base/system_clock.h"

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

Member::Member(const QuorumClient& client, std::string topic, LeadOptions options, Work work)
    : waits_(std::make_shared<MemberWaits>()),
      producer_(client, ProducerOptionsOf(options, waits_)),
      core_(std::make_shared<MemberCore>(*client.core(), producer_, waits_, std::move(topic),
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
