#include "tests/explorer/model.h"

#include <algorithm>
#include <functional>
#include <sstream>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/overloaded.h"
#include "tests/explorer/machine.h"

namespace quorum::explorer {
namespace {

using Kind = Input::Kind;

// Enough rounds of all requests for an election and for the commit of its first batch.
constexpr int kFirstSweeps = 6;

int EpochOf(const Request& request) {
  const Epoch epoch = std::visit(
      Overloaded{[](const raft::FetchRequest& fetch) { return fetch.current_leader_epoch; },
                 [](const auto& other) { return other.epoch; }},
      request);
  return static_cast<int>(epoch.value());
}

std::string Name(const ReplicaKey& key) { return NamesOf(Only(NodeOf(key))); }

std::string DescribeRequest(const Request& request) {
  const std::string text = std::visit(
      Overloaded{
          [](const raft::VoteRequest& vote) {
            return (vote.pre_vote ? "the poll of " : "the Vote of ") + Name(vote.candidate);
          },
          [](const raft::BeginQuorumEpochRequest& begin) {
            return "the BeginQuorumEpoch of " + Name(begin.leader);
          },
          [](const raft::EndQuorumEpochRequest& end) {
            return "the EndQuorumEpoch of " + Name(end.leader);
          },
          [](const raft::FetchRequest& fetch) {
            return absl::StrCat("the Fetch of ", Name(*fetch.replica), " at offset ",
                                fetch.fetch_offset.value());
          },
      },
      request);
  return absl::StrCat(text, " in epoch ", EpochOf(request));
}

std::string DescribeArrival(const Answer& answer) {
  const auto& entry = std::get<raft::FetchResponse>(answer);
  const raft::FetchSpan& span = entry.span.value();
  const auto* fetched = std::get_if<raft::FetchedBatches>(&entry.payload);
  const bool empty = fetched == nullptr || fetched->batches.empty();
  const Offset intact = empty ? span.from.offset : fetched->batches.back().next_offset();
  std::string text = absl::StrCat(" to ", span.to.value(), ", and it arrives");
  if (intact < span.to) absl::StrAppend(&text, " damaged from offset ", intact.value());
  return text;
}

void ElectFirstLeader(std::vector<Machine>& machines) {
  machines[0].Expire();
  for (int sweep = 0; sweep < kFirstSweeps; ++sweep) {
    for (Machine& from : machines) {
      for (Machine& to : machines) {
        const raft::Send* call = from.CallTo(to.node());
        if (call != nullptr) from.Take(to.node(), to.Serve(call->message).back());
      }
    }
  }
  for (const Machine& machine : machines) CHECK_EQ(machine.replica().committed(), Offset(2));
}

}  // namespace

Model::Model(const World& world) : world_(world), lates_(1) {
  CHECK_LE(world.nodes(), kNodesMax);
  CHECK_LT(world.epochs, kEpochsMax);
  CHECK_LE(world.late, kLateMax);
  late_ids_.Of("");
}

WorldState Model::First() {
  std::vector<Machine> machines;
  for (size_t node = 0; node < world_.nodes(); ++node) machines.emplace_back(world_, node);
  if (!world_.from_birth) ElectFirstLeader(machines);
  History history;
  history.left = world_.budget;
  WorldState state;
  state.history = histories_.Add(history);
  for (const Machine& machine : machines) CHECK(Put(machine.node(), steps_.Add(machine), &state));
  return state;
}

bool Model::Put(size_t node, LocalId local, WorldState* state) {
  // A write can be lost only by a crash. Without one, a late sync only delays the watermark.
  while (steps_.facts(local).unsynced && history(*state).left.crashes == 0) {
    local = steps_.Apply(local, Input{Kind::kSync}).next;
  }
  const Facts& facts = steps_.facts(local);
  if (facts.epoch > world_.epochs) return false;
  state->locals[node] = local;
  state->history = histories_.Extend(state->history, node, facts);
  return true;
}

const std::vector<Successor>& Model::Successors(const WorldState& state) {
  present_ = state;
  successors_.clear();
  for (size_t node = 0; node < world_.nodes(); ++node) {
    AddOwnMoves(node);
    for (size_t peer = 0; peer < world_.nodes(); ++peer) AddExchanges(node, peer);
  }
  for (size_t slot = 0; slot < world_.late; ++slot) AddLateArrival(slot);
  return successors_;
}

void Model::AddExchanges(size_t from, size_t to) {
  const LocalId sender = present_.locals[from];
  const RequestId request = steps_.facts(sender).calls[to];
  if (request == 0) return;
  const Input serve{Kind::kServe, 0, request};
  AddAcknowledgement(present_, Move{to, serve});
  const LocalSteps::Outcome served = steps_.Apply(present_.locals[to], serve);
  WorldState arrived = present_;
  if (served.next != present_.locals[to]) {
    if (!Put(to, served.next, &arrived)) return;
    Add(arrived, Move{to, serve});
  }
  for (uint32_t index = 0; index < served.answers; ++index) {
    const AnswerId answer = steps_.AnswerAt(served.first_answer + index);
    const LocalId next =
        steps_.Apply(sender, Input{Kind::kTake, static_cast<uint8_t>(to), answer}).next;
    if (next == sender) continue;
    WorldState answered = arrived;
    if (Put(from, next, &answered)) Add(answered, Move{to, serve, answer});
    WorldState held = arrived;
    if (world_.late_answers && Hold(Late{from, to, request, answer}, &held)) {
      Add(held, Move{to, serve});
    }
  }
}

void Model::AddAcknowledgement(WorldState next, Move move) {
  if (!world_.sends_ahead) return;
  const auto* fetch = std::get_if<raft::FetchRequest>(&steps_.request(move.input.value));
  if (fetch == nullptr || !fetch->continues) return;
  move.input.kind = Kind::kAcknowledge;
  const LocalId local = steps_.Apply(next.locals[move.node], move.input).next;
  if (local != next.locals[move.node] && Put(move.node, local, &next)) Add(next, move);
}

bool Model::Fetches(size_t from, size_t to) const {
  const RequestId call = steps_.facts(present_.locals[from]).calls[to];
  return call != 0 && std::holds_alternative<raft::FetchRequest>(steps_.request(call));
}

void Model::AddEntries(size_t leader, size_t follower, size_t position) {
  const Input send{Kind::kSendAhead, static_cast<uint8_t>(follower),
                   static_cast<uint32_t>(position)};
  const LocalSteps::Outcome outcome = steps_.Apply(present_.locals[leader], send);
  WorldState sent = present_;
  if (outcome.next != present_.locals[leader]) {
    if (!Put(leader, outcome.next, &sent)) return;
    Add(sent, Move{leader, send});
  }
  const LocalId receiver = present_.locals[follower];
  for (uint32_t index = 0; index < outcome.answers; ++index) {
    const AnswerId entry = steps_.AnswerAt(outcome.first_answer + index);
    WorldState held = sent;
    if (world_.late_answers && Hold(Late{follower, leader, 0, entry}, &held)) {
      Add(held, Move{leader, send});
    }
    if (!Fetches(follower, leader)) continue;
    const LocalId next =
        steps_.Apply(receiver, Input{Kind::kTake, static_cast<uint8_t>(leader), entry}).next;
    WorldState taken = sent;
    if (next != receiver && Put(follower, next, &taken)) Add(taken, Move{leader, send, entry});
  }
}

void Model::AddLateArrival(size_t slot) {
  if (present_.late[slot] == 0) return;
  const Late late = lates_[present_.late[slot]];
  if (late.request == 0 && !Fetches(late.from, late.to)) return;
  Move move{late.to, Input{Kind::kServe, 0, late.request}, 0, true};
  if (late.answer != 0) {
    move = Move{late.from, Input{Kind::kTake, static_cast<uint8_t>(late.to), late.answer}, 0, true};
  }
  WorldState next = present_;
  next.late[slot] = 0;
  if (late.answer == 0) AddAcknowledgement(next, move);
  const LocalId local = steps_.Apply(present_.locals[move.node], move.input).next;
  if (Put(move.node, local, &next)) Add(next, move);
}

void Model::AddOwnMoves(size_t node) {
  const Facts& facts = steps_.facts(present_.locals[node]);
  const Budget& left = history(present_).left;
  AddOwnMove(node, Input{Kind::kExpire}, Budget{});
  if (facts.unsynced) AddOwnMove(node, Input{Kind::kSync}, Budget{});
  if (left.crashes > 0) AddOwnMove(node, Input{Kind::kCrash}, Budget{0, 0, 0, 1, 0});
  // The replica has read that it is removed. A newer set in its log may contain it again.
  const bool released = facts.removal_end > 0 && facts.removal_end <= facts.committed;
  if (released && left.burials > 0) AddOwnMove(node, Input{Kind::kBury}, Budget{0, 0, 0, 0, 1});
  if (!facts.Leads()) return;
  if (left.appends > 0) AddOwnMove(node, Input{Kind::kAppend}, Budget{1, 0, 0, 0, 0});
  AddVoterChanges(node);
  if (!world_.sends_ahead) return;
  for (size_t peer = 0; peer < world_.nodes(); ++peer) {
    const Facts& follower = steps_.facts(present_.locals[peer]);
    // The Fetch of another epoch, or of a rebuild, never stands.
    if (peer == node || follower.epoch != facts.epoch || follower.promised) continue;
    for (size_t position = 0; position <= facts.log.size(); ++position) {
      AddEntries(node, peer, position);
    }
  }
}

// Asks for each set that the budget allows, at any time. The core must refuse the unsafe ones.
void Model::AddVoterChanges(size_t node) {
  const Nodes voters = steps_.facts(present_.locals[node]).voters;
  const Budget& left = history(present_).left;
  for (Nodes wanted = 1; wanted <= FirstNodes(world_.nodes()); ++wanted) {
    const Budget cost{0, CountOf(wanted & ~voters), CountOf(voters & ~wanted), 0, 0};
    if (wanted == voters || cost.additions > left.additions || cost.removals > left.removals) {
      continue;
    }
    AddOwnMove(node, Input{Kind::kChange, 0, wanted}, cost);
  }
}

void Model::AddOwnMove(size_t node, const Input& input, const Budget& cost) {
  const LocalId local = steps_.Apply(present_.locals[node], input).next;
  if (local == present_.locals[node]) return;
  WorldState next = present_;
  if (input.kind != Kind::kExpire && input.kind != Kind::kSync) {
    History spent = history(present_);
    spent.left.appends -= cost.appends;
    spent.left.additions -= cost.additions;
    spent.left.removals -= cost.removals;
    spent.left.crashes -= cost.crashes;
    spent.left.burials -= cost.burials;
    next.history = histories_.Add(spent);
  }
  if (Put(node, local, &next)) Add(next, Move{node, input});
}

void Model::Add(WorldState next, const Move& move) {
  if (world_.late == 0) {
    successors_.push_back(Successor{next, move});
    return;
  }
  for (LateId& late : next.late) {
    if (late != 0 && !MayHaveEffect(lates_[late], next)) late = 0;
  }
  std::sort(next.late.begin(), next.late.end(), std::greater<>());
  AddWithLate(next, move, 0);
}

void Model::AddWithLate(const WorldState& next, const Move& move, size_t first_link) {
  successors_.push_back(Successor{next, move});
  if (next.late[world_.late - 1] != 0) return;
  for (size_t link = first_link; link < world_.nodes() * kNodesMax; ++link) {
    const size_t from = link / kNodesMax;
    const size_t to = link % kNodesMax;
    if (next.locals[from] == present_.locals[from]) continue;
    const Late late{from, to, steps_.facts(present_.locals[from]).calls[to], 0};
    if (late.request == 0 || late.request == steps_.facts(next.locals[from]).calls[to]) continue;
    WorldState held = next;
    if (MayHaveEffect(late, next) && Hold(late, &held)) AddWithLate(held, move, link + 1);
  }
}

bool Model::Hold(const Late& late, WorldState* state) {
  if (world_.late == 0 || state->late[world_.late - 1] != 0) return false;
  const std::array<uint32_t, 4> numbers = {
      static_cast<uint32_t>(late.from), static_cast<uint32_t>(late.to), late.request, late.answer};
  const LateId id =
      late_ids_.Of(std::string(reinterpret_cast<const char*>(numbers.data()), sizeof(numbers)));
  if (id == lates_.size()) lates_.push_back(late);
  state->late[world_.late - 1] = id;
  std::sort(state->late.begin(), state->late.end(), std::greater<>());
  return true;
}

// False if the message can never change its receiver again. The network then forgets it.
bool Model::MayHaveEffect(const Late& late, const WorldState& state) const {
  if (late.request == 0) {
    const auto& entry = std::get<raft::FetchResponse>(steps_.answer(late.answer));
    return entry.header.epoch == Epoch(steps_.facts(state.locals[late.from]).epoch);
  }
  if (late.answer != 0) return steps_.facts(state.locals[late.from]).calls[late.to] == late.request;
  const Request& request = steps_.request(late.request);
  const Facts& receiver = steps_.facts(state.locals[late.to]);
  const int epoch = EpochOf(request);
  if (epoch < receiver.epoch) return false;
  if (!std::holds_alternative<raft::FetchRequest>(request)) return true;
  // A Fetch changes only a leader of its epoch, or of a lower one.
  if (receiver.Leads() || receiver.role == raft::RoleKind::kCandidate) return true;
  if (epoch != receiver.epoch + 1) return epoch > receiver.epoch;
  return history(state).leaders[static_cast<size_t>(epoch)] == 0;
}

std::string Model::Describe(const Move& move) const {
  const std::string name = NamesOf(Only(move.node));
  switch (move.input.kind) {
    case Kind::kServe:
      return absl::StrCat(name, " gets ", DescribeRequest(steps_.request(move.input.value)),
                          move.late ? ", late" : "",
                          move.answer != 0 ? ", and the answer arrives" : "");
    case Kind::kTake:
      return name + " gets a late answer of " + NamesOf(Only(move.input.peer));
    case Kind::kExpire:
      return "the timer of " + name + " fires";
    case Kind::kAppend:
      return name + " appends a record of a client";
    case Kind::kChange:
      return name + " changes the voters to " + NamesOf(move.input.value);
    case Kind::kSync:
      return name + " syncs";
    case Kind::kCrash:
      return name + " crashes and starts again";
    case Kind::kBury:
      return name + " is buried and returns";
    case Kind::kSendAhead:
      return absl::StrCat(name, " sends ", NamesOf(Only(move.input.peer)), " an entry from offset ",
                          move.input.value,
                          move.answer != 0 ? DescribeArrival(steps_.answer(move.answer)) : "");
    case Kind::kAcknowledge:
      return absl::StrCat(name, " gets ", DescribeRequest(steps_.request(move.input.value)),
                          " as an acknowledgement", move.late ? ", late" : "");
  }
  return "";
}

std::string Model::Describe(const WorldState& state) const {
  std::ostringstream out;
  for (size_t node = 0; node < world_.nodes(); ++node) {
    const Facts& facts = steps_.facts(state.locals[node]);
    out << "  " << NamesOf(Only(node)) << ": " << facts.role << " in epoch " << facts.epoch
        << ", log [" << explorer::Describe(facts.log) << "], committed " << facts.committed
        << (facts.unsynced ? ", unsynced" : "") << (facts.promised ? ", below its promise" : "")
        << "\n";
  }
  return out.str();
}

}  // namespace quorum::explorer
