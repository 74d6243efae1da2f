#include "tests/explorer/local_steps.h"

#include <variant>

#include "base/check.h"
#include "tests/explorer/fingerprint.h"

namespace quorum::explorer {
namespace {

constexpr uint32_t kValueLimit = 1 << 24;

uint64_t Pack(LocalId local, const Input& input) {
  return uint64_t{local} << 32 | uint64_t{static_cast<uint8_t>(input.kind)} << 28 |
         uint64_t{input.peer} << 24 | input.value;
}

Input InputOf(uint64_t packed) {
  return Input{static_cast<Input::Kind>(packed >> 28 & 0xf),
               static_cast<uint8_t>(packed >> 24 & 0xf),
               static_cast<uint32_t>(packed % kValueLimit)};
}

// A refused vote, or the answer to a resignation, may tell nothing of a leader or an epoch. It then
// only ends a request, so the machine can do nothing that it could not do after losing the answer.
bool OnlyEndsRequest(const Machine& machine, const Answer& answer) {
  const Epoch epoch = machine.replica().election().epoch;
  if (const auto* end = std::get_if<raft::EndQuorumEpochResponse>(&answer)) {
    return end->header.epoch <= epoch;
  }
  const auto* vote = std::get_if<raft::VoteResponse>(&answer);
  return vote != nullptr && machine.replica().role() == raft::RoleKind::kCandidate &&
         !vote->granted && vote->header.epoch == epoch && !vote->header.leader.has_value();
}

template <typename Message>
uint32_t NumberOf(const Message& message, Numbering& ids, std::deque<Message>& messages) {
  const uint32_t id = ids.Of(Fingerprint(message));
  CHECK_LT(id, kValueLimit);
  if (id == messages.size()) messages.push_back(message);
  return id;
}

size_t RemovalEnd(const Log& log, size_t node) {
  size_t end = 0;
  bool votes = false;
  for (size_t offset = 0; offset < log.size(); ++offset) {
    const Nodes voters = Decode(log[offset]).voters;
    if (voters == 0) continue;
    if (votes && !Has(voters, node)) end = offset + 1;
    votes = Has(voters, node);
  }
  return end;
}

}  // namespace

LocalSteps::LocalSteps() : requests_(1), answers_(1) {
  // No message has an empty fingerprint, so this keeps the number 0 free.
  request_ids_.Of("");
  answer_ids_.Of("");
}

LocalId LocalSteps::Add(Machine machine) {
  const LocalId local = local_ids_.Of(Fingerprint(machine));
  if (local < machines_.size()) {
    twins_[local] = std::make_unique<Machine>(std::move(machine));
    return local;
  }
  facts_.push_back(std::make_unique<Facts>(FactsOf(machine)));
  machines_.push_back(std::move(machine));
  twins_.emplace_back();
  return local;
}

Facts LocalSteps::FactsOf(const Machine& machine) {
  const raft::Replica& replica = machine.replica();
  Facts facts;
  facts.log = machine.log();
  for (size_t peer = 0; peer < machine.world().nodes(); ++peer) {
    const raft::Send* call = machine.CallTo(peer);
    if (call != nullptr) facts.calls[peer] = NumberOf(call->message, request_ids_, requests_);
  }
  facts.standing = standings_.Of(Standing(machine));
  facts.voters = NodesOf(replica.voters().Latest());
  facts.epoch = static_cast<int>(replica.election().epoch.value());
  facts.role = replica.role();
  facts.committed = static_cast<size_t>(replica.committed().value());
  facts.removal_end = RemovalEnd(machine.log(), machine.node());
  facts.unsynced = machine.synced() < machine.log().size();
  facts.promised = replica.election().promised_end.has_value();
  facts.quarantined = replica.quarantine().has_value();
  return facts;
}

LocalSteps::Outcome LocalSteps::Apply(LocalId local, const Input& input) {
  const uint64_t key = Pack(local, input);
  const auto known = outcomes_.find(key);
  if (known != outcomes_.end()) return known->second;
  return outcomes_.emplace(key, Compute(local, input)).first->second;
}

LocalSteps::Outcome LocalSteps::Compute(LocalId local, const Input& input) {
  Machine machine = machines_[local];
  Outcome outcome;
  outcome.first_answer = static_cast<uint32_t>(answer_lists_.size());
  for (const Answer& answer : Run(input, machine)) {
    answer_lists_.push_back(NumberOf(answer, answer_ids_, answers_));
    ++outcome.answers;
  }
  // A machine that has come another way is a better twin than the one that has stayed.
  const bool stays =
      twins_[local] != nullptr && Fingerprint(machine) == Fingerprint(*twins_[local]);
  outcome.next = stays ? local : Add(std::move(machine));
  return outcome;
}

std::vector<Answer> LocalSteps::Run(const Input& input, Machine& machine) const {
  switch (input.kind) {
    case Input::Kind::kServe:
      return machine.Serve(requests_[input.value]);
    case Input::Kind::kTake:
      if (OnlyEndsRequest(machine, answers_[input.value])) break;
      machine.Take(input.peer, answers_[input.value]);
      break;
    case Input::Kind::kExpire:
      machine.Expire();
      break;
    case Input::Kind::kAppend:
      machine.Append();
      break;
    case Input::Kind::kChange:
      machine.ChangeVoters(input.value);
      break;
    case Input::Kind::kSync:
      machine.SyncNext();
      break;
    case Input::Kind::kCrash:
      machine.Crash();
      break;
    case Input::Kind::kBury:
      machine.BuryAndReturn();
      break;
    case Input::Kind::kSendAhead:
      return machine.SendAhead(input.peer, input.value);
    case Input::Kind::kAcknowledge:
      machine.Acknowledge(requests_[input.value]);
      break;
  }
  return {};
}

bool LocalSteps::TwinAgrees(LocalId local, const Input& input, const Outcome& outcome) const {
  Machine twin = *twins_[local];
  const std::vector<Answer> answers = Run(input, twin);
  if (answers.size() != outcome.answers) return false;
  for (uint32_t index = 0; index < outcome.answers; ++index) {
    const Answer& expected = answers_[AnswerAt(outcome.first_answer + index)];
    if (Fingerprint(answers[index]) != Fingerprint(expected)) return false;
  }
  return Fingerprint(twin) == Fingerprint(machines_[outcome.next]);
}

std::optional<LocalId> LocalSteps::Audit() const {
  for (const auto& [key, outcome] : outcomes_) {
    const auto local = static_cast<LocalId>(key >> 32);
    if (twins_[local] != nullptr && !TwinAgrees(local, InputOf(key), outcome)) return local;
  }
  return std::nullopt;
}

}  // namespace quorum::explorer
