#include "tests/sim/oracles/oracle_lead.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/log/producer.h"
#include "base/log/record_codec.h"

namespace quorum::sim {
namespace {

std::string PlaceText(const LeadPlace& place) {
  return absl::StrCat(ToText(place.first), " ", place.second);
}

}  // namespace

void LeadOracle::Advance(PartitionId partition) {
  Log& log = logs_[partition];
  const ReplicaLog& committed = world_.oracle.Committed(partition);
  if (log.taken == 0) log.data_end = committed.origin().offset;
  for (; log.taken < committed.size(); ++log.taken) {
    const RecordBatch& batch = committed[log.taken];
    if (batch.control()) {
      const BatchHeader header = HeaderOf(batch).value();
      for (const auto& [offset, binding] : header.bindings) {
        log.bindings[binding.name][offset] = Logged{batch.epoch(), binding, log.data_end};
      }
      continue;
    }
    log.data_end = batch.next_offset();
    if (!batch.producer().has_value()) continue;
    const auto made =
        made_.find(DecodePayload(DecodeRecords(batch).value().front().fields.value.value_or("")));
    if (made == made_.end()) continue;
    const auto& [place, grant] = made->second;
    const std::map<Offset, Logged>& bindings = log.bindings[place.second];
    if (!bindings.empty() && bindings.rbegin()->first == grant.token &&
        bindings.rbegin()->second.leader_epoch == grant.leader_epoch) {
      continue;
    }
    // A recovery may commit the binding of a replaced leader, with the producer of a lost grant.
    // That binding is granted to nobody, so there is still one writer.
    if (!bindings.empty() && world_.oracle.IsBeforeRecovery(partition, grant.leader_epoch)) {
      const auto& [token, newest] = *bindings.rbegin();
      if (granted_.count({place, newest.leader_epoch, token}) == 0 &&
          newest.binding.producer_id == batch.producer()->id &&
          newest.binding.producer_epoch == batch.producer()->epoch) {
        continue;
      }
    }
    world_.failure.Report("L1", PlaceText(place), ": a record of the grant ", grant.token.value(),
                          " lies at ", batch.base_offset().value(), ", under another binding");
  }
}

const std::map<Offset, LeadOracle::Logged>& LeadOracle::BindingsOf(const LeadPlace& place) {
  Advance(place.first);
  return logs_[place.first].bindings[place.second];
}

void LeadOracle::OnBound(const LeadPlace& place, const ConditionalBind& conditional_bind,
                         const OwnershipGrant& grant) {
  const std::map<Offset, Logged>& bindings = BindingsOf(place);
  const auto own = bindings.find(grant.token);
  if (own == bindings.end() || own == bindings.begin()) return;
  const ProducerBinding& before = std::prev(own)->second.binding;
  if (conditional_bind.replaces == BoundProducer{before.producer_id, before.producer_epoch}) return;
  // A binding of InitProducer expires.
  if (!conditional_bind.replaces.has_value() && !before.instance.has_value()) return;
  world_.failure.Report("L2", PlaceText(place), ": the binding ", grant.token.value(),
                        " replaces another one than its condition names");
}

void LeadOracle::CheckGrant(const LeadPlace& place, uint64_t instance,
                            const lead::Granted::Partition& grant) {
  world_.statistics.Add(Counter::kGrants);
  const int64_t token = grant.holding.token.value();
  const std::map<Offset, Logged>& bindings = BindingsOf(place);
  const auto found = bindings.find(grant.holding.token);
  const ProducerBinding told{place.second, grant.producer.id, grant.producer.epoch, instance};
  if (found == bindings.end() || found->second.leader_epoch != grant.holding.leader_epoch ||
      !(found->second.binding == told)) {
    world_.failure.Report("L1", PlaceText(place), ": the grant ", token, " is not committed");
  } else if (found->second.data_end != grant.data_end) {
    world_.failure.Report("L1", PlaceText(place), ": the grant ", token, " names the data end ",
                          grant.data_end.value(), " instead of ", found->second.data_end.value());
  }
  if (!granted_.emplace(IdOf(place, grant.holding), instance).second) {
    world_.failure.Report("L2", PlaceText(place), ": the binding ", token, " is granted twice");
  }
  all_[place].push_back(grant.holding);
}

void LeadOracle::CheckJoined(TopicId topic, const lead::Join& join, const lead::Joined& joined) {
  world_.statistics.Add(Counter::kClaimsKept, joined.claims.size());
  world_.statistics.Add(Counter::kClaimsRefused, join.claims.size() - joined.claims.size());
  for (const lead::Holding& claim : joined.claims) {
    const LeadPlace place{{topic, claim.partition}, join.group};
    const auto granted = granted_.find(IdOf(place, claim));
    if (granted == granted_.end() || granted->second != join.instance) {
      world_.failure.Report("L2", PlaceText(place), ": ", join.member, " may keep the grant ",
                            claim.token.value(), ", which it has never got");
    }
    if (world_.oracle.IsBeforeRecovery(place.first, claim.leader_epoch)) {
      world_.failure.Report("L2", PlaceText(place), ": a claim has outlived a recovery");
    }
  }
  for (const Held& held : std::vector(resting_)) {
    if (held.instance == join.instance &&
        std::count(joined.claims.begin(), joined.claims.end(), held.grant) == 0) {
      OnMove(held.place, "refuses a claim");
    }
  }
}

void LeadOracle::OnMessage(TopicId topic, const lead::Join& join, const lead::Message& message) {
  const auto end = [&](const std::vector<lead::Holding>& grants, Counter counter, const char* how) {
    for (const lead::Holding& grant : grants) {
      const LeadPlace place{{topic, grant.partition}, join.group};
      world_.statistics.Add(counter);
      OnMove(place, how);
      ended_.emplace(join.stream, IdOf(place, grant));
    }
  };
  if (const auto* joined = std::get_if<lead::Joined>(&message)) {
    CheckJoined(topic, join, *joined);
  } else if (const auto* grant = std::get_if<lead::Granted>(&message)) {
    for (const lead::Granted::Partition& one : grant->partitions) {
      CheckGrant({{topic, one.holding.partition}, join.group}, join.instance, one);
    }
  } else if (const auto* revoke = std::get_if<lead::Revoke>(&message)) {
    end(revoke->partitions, Counter::kRevocations, "revokes");
  } else if (const auto* lost = std::get_if<lead::Lost>(&message)) {
    end(lost->partitions, Counter::kGrantsTaken, "takes");
  }
}

void LeadOracle::OnMade(uint64_t payload, const LeadPlace& place, const lead::Holding& grant) {
  made_.emplace(payload, std::pair(place, grant));
}

void LeadOracle::OnRecovered(PartitionId partition) {
  logs_.erase(partition);
  EndRest("a recovery");
}

void LeadOracle::Finish() {
  for (const auto& [place, grants] : all_) Advance(place.first);
}

bool LeadOracle::IsNewest(const LeadPlace& place, const lead::Holding& grant) {
  const std::map<Offset, Logged>& bindings = BindingsOf(place);
  return !bindings.empty() && bindings.rbegin()->first == grant.token &&
         bindings.rbegin()->second.leader_epoch == grant.leader_epoch;
}

bool LeadOracle::Stands(const LeadPlace& place, const lead::Holding& grant, lead::StreamId stream) {
  return IsNewest(place, grant) && ended_.count({stream, IdOf(place, grant)}) == 0;
}

void LeadOracle::BeginRest(std::vector<Held> holdings, std::function<bool()> is_excused) {
  world_.tracer.Note(NodeId(0), "the groups are at rest");
  rests_since_ = world_.queue.now();
  resting_ = std::move(holdings);
  is_excused_ = std::move(is_excused);
}

void LeadOracle::EndRest(const std::string& why) {
  if (rests_since_.has_value()) world_.tracer.Note(NodeId(0), "the rest ends: " + why);
  rests_since_.reset();
  resting_.clear();
}

void LeadOracle::EndRestIfDisturbed() {
  if (!rests_since_.has_value()) return;
  // Such a binding is from InitProducer, or was sent before the rest.
  const bool fenced = std::any_of(resting_.begin(), resting_.end(), [this](const Held& held) {
    return !IsNewest(held.place, held.grant);
  });
  if (fenced) return EndRest("a late binding");
  if (is_excused_()) EndRest("a member has not returned in time");
}

void LeadOracle::OnMove(const LeadPlace& place, const char* what) {
  EndRestIfDisturbed();
  if (!rests_since_.has_value() || place.first.topic != resting_.front().place.first.topic) return;
  world_.failure.Report("L4", PlaceText(place), ": a coordinator ", what,
                        ", although all members have been in touch");
}

}  // namespace quorum::sim
