// The part of Fetches that serves loose requests. It also brings the answers of replicas to the
// requests that wait for them, both loose ones and sessions.

#include <algorithm>

#include "service/shard/peers/agreement.h"
#include "service/shard/peers/fetch_entries.h"
#include "service/shard/peers/fetches.h"
#include "service/shard/state/incarnations.h"

namespace quorum::shard {
namespace {

LeaderSession::Ready NoAnswer(PartitionId partition) {
  return LeaderSession::Ready{ErrorEntry(partition, raft::RaftError::kBrokerNotAvailable),
                              std::nullopt};
}

}  // namespace

std::optional<uint64_t> Fetches::OpenLoose(const FetchBatch& batch, PeerReply reply) {
  const Caller caller = CallerOf(batch.fetcher);
  LooseUse& use = caller == Caller::kClient ? reader_use_ : replica_use_;
  if (use.count >= context_.config.loose_fetches_max) {
    context_.seams.observer.OnRefusal(raft::RaftError::kThrottled);
    reply(Respond(context_, RefusedRequest{EnvelopeError::kThrottled}));
    return std::nullopt;
  }
  const uint64_t id = ++last_loose_;
  LooseFetch& fetch = loose_[id];
  fetch.reply = std::move(reply);
  fetch.caller = caller;
  fetch.accepts_compressed = batch.accepts_compressed;
  // If nothing is left, the request still brings one batch.
  fetch.bytes = std::min({batch.max_bytes, context_.config.fetch_bytes_max,
                          context_.config.loose_fetch_bytes_max - use.bytes});
  fetch.bytes_left = fetch.bytes;
  use.bytes += fetch.bytes;
  ++use.count;
  fetch.deadline = context_.now + std::min(batch.max_wait, context_.config.raft.fetch_max_wait);
  return id;
}

void Fetches::ExecuteLooseEntry(uint64_t fetch, const Envelope& envelope, const FetchBatch& batch,
                                const FetchEntry& entry, const std::map<PartitionId, int>& named,
                                Steps& steps) {
  raft::RaftError error = JudgeEntry({envelope.lane}, entry, named);
  // There is no session from which the entry could be withdrawn.
  if (entry.withdraw) error = raft::RaftError::kInvalidRequest;
  if (error != raft::RaftError::kNone) {
    context_.seams.observer.OnRefusal(error);
    AnswerLoose(fetch, ErrorEntry(entry.partition, error));
    return;
  }
  const raft::Token token = context_.tokens.Next();
  waiting_.emplace(token, Waiting{entry.partition, InLoose{fetch}});
  loose_.at(fetch).waiting[entry.partition] = token;
  const bool may_wait = batch.max_wait > Duration::zero();
  steps.Add({entry.partition,
             raft::FetchRequested{token, MakeFetchRequest(envelope.from, entry,
                                                          !IsReplica(batch.fetcher), may_wait)}});
}

raft::RaftError Fetches::JudgeEntry(const std::set<Lane>& lanes, const FetchEntry& entry,
                                    const std::map<PartitionId, int>& named) const {
  if (named.at(entry.partition) > 1) return raft::RaftError::kInvalidRequest;
  if (lanes.count(LaneOf(entry.partition, context_.config.lane_count)) == 0) {
    return raft::RaftError::kInvalidRequest;
  }
  if (replicas_.Find(entry.partition) == nullptr) return raft::RaftError::kUnknownTopicOrPartition;
  return raft::RaftError::kNone;
}

void Fetches::AnswerLoose(uint64_t id, FetchAnswerEntry entry) {
  const auto found = loose_.find(id);
  if (found == loose_.end()) return;
  LooseFetch& fetch = found->second;
  fetch.waiting.erase(entry.partition);
  if (fetch.reading == entry.partition) fetch.reading.reset();
  fetch.has_records = fetch.has_records || !entry.batches.empty();
  if (!fetch.accepts_compressed) KeepPlain(&entry.batches);
  size_t bytes = 0;
  for (const RecordBatch& batch : entry.batches) bytes += batch.size();
  fetch.bytes_left -= std::min(fetch.bytes_left, bytes);
  fetch.answer.entries.push_back(std::move(entry));
}

// Reads the records that were offered for the request, until the disk has to be read. No partition
// overtakes one that waits for the disk: the partitions that the request names first have records
// in the answer.
void Fetches::ServeOffers(uint64_t id) {
  const auto found = loose_.find(id);
  if (found == loose_.end()) return;
  LooseFetch& fetch = found->second;
  while (!fetch.reading.has_value() && !fetch.offers.empty()) {
    Ready ready = std::move(fetch.offers.front());
    fetch.offers.pop_front();
    ServeOffer(id, &fetch, std::move(ready));
  }
}

// Gives an answer its records, from the cache or from the disk, while there is room for any.
void Fetches::ServeOffer(uint64_t id, LooseFetch* fetch, Ready ready) {
  const PartitionId partition = ready.entry.partition;
  const Waiting waiting{partition, InLoose{id}};
  if (!StandsBy(waiting, ready)) {
    AnswerLoose(id, NoAnswer(partition).entry);
    return;
  }
  if (IsFull(*fetch)) {
    AnswerLoose(id, std::move(ready.entry));
    return;
  }
  auto cached = cache_.Read(partition, ready.range->from, ready.range->end, fetch->bytes_left);
  if (cached.has_value()) {
    ready.entry.batches = *std::move(cached);
    AnswerLoose(id, std::move(ready.entry));
    return;
  }
  fetch->reading = partition;
  fetch->reads_until =
      std::min(fetch->reads_until, context_.now + context_.config.raft.fetch_max_wait);
  const raft::Token token = fetch->waiting.at(partition);
  ReadFromDisk(waiting, token, std::move(ready), fetch->bytes_left);
}

// Whether the other entries are answered without records. With them, the answer would be larger
// than a message may be, or would keep its reader waiting.
bool Fetches::IsFull(const LooseFetch& fetch) const {
  return fetch.has_records && (fetch.bytes_left == 0 || context_.now >= fetch.reads_until);
}

void Fetches::Answer(const HostedReplica& hosted, const raft::ReplyFetch& reply) {
  const PartitionId id = hosted.id;
  const uint64_t incarnation = hosted.replica.incarnation();
  // A fetcher may promise the named end, so no crash of this leader must take that end back.
  const uint64_t log_write = reply.leader_end.has_value() ? hosted.log.write : 0;
  const uint64_t write = std::max(hosted.election_write, log_write);
  if (!writer_.IsDurable(write)) NoteUnsynced(reply.token);
  writer_.AfterWrite(write, [this, id, incarnation, reply] {
    const HostedReplica* sender = replicas_.Find(id);
    const bool current = sender != nullptr && sender->replica.incarnation() == incarnation;
    if (current) context_.seams.observer.OnMessageLeaves(id);
    Deliver(id, incarnation, current, reply);
  });
}

void Fetches::NoteUnsynced(raft::Token token) {
  const auto found = waiting_.find(token);
  if (found == waiting_.end()) return;
  const auto* in_session = std::get_if<InSession>(&found->second.request);
  LeaderSession* session = in_session == nullptr ? nullptr : sessions_.Find(in_session->session);
  if (session != nullptr) session->NoteUnsynced(found->second.partition, token);
}

void Fetches::Deliver(PartitionId partition, uint64_t incarnation, bool current,
                      const raft::ReplyFetch& reply) {
  const auto found = waiting_.find(reply.token);
  if (found == waiting_.end()) return;
  const Waiting waiting = found->second;
  waiting_.erase(found);
  if (!current) {
    HandOver(waiting, reply.token, NoAnswer(partition));
    return;
  }
  Ready ready{MakeAnswerEntry(partition, reply), std::nullopt, incarnation};
  const auto* range = std::get_if<raft::ServeRecords>(&reply.payload);
  if (range != nullptr) ready.range = *range;
  const auto* loose = std::get_if<InLoose>(&waiting.request);
  if (range == nullptr || loose == nullptr) {
    // A session reads the records when one of its answers has room for them.
    HandOver(waiting, reply.token, std::move(ready));
    return;
  }
  const auto fetch = loose_.find(loose->fetch);
  if (fetch == loose_.end()) return;
  fetch->second.offers.push_back(std::move(ready));
  ServeOffers(loose->fetch);
}

void Fetches::HandOver(const Waiting& waiting, raft::Token token, Ready ready) {
  if (const auto* loose = std::get_if<InLoose>(&waiting.request)) {
    AnswerLoose(loose->fetch, std::move(ready.entry));
    return;
  }
  const InSession& in_session = std::get<InSession>(waiting.request);
  LeaderSession* session = sessions_.Find(in_session.session);
  if (session == nullptr || session->session_id() != in_session.session_id) return;
  const HostedReplica* hosted = replicas_.Find(waiting.partition);
  if (hosted != nullptr && ready.entry.header.error == raft::RaftError::kNone) {
    ready.entry.majority_digest = DigestAgainst(*hosted, session->follower().key);
  }
  session->Answer(waiting.partition, token, std::move(ready));
}

bool Fetches::StandsBy(const Waiting& waiting, const Ready& ready) const {
  const HostedReplica* hosted = replicas_.Find(waiting.partition);
  return hosted != nullptr && hosted->replica.incarnation() == ready.incarnation;
}

// Neither the read nor its result counts unless the replica is still in the role incarnation in
// which it has offered the records.
void Fetches::ReadFromDisk(const Waiting& waiting, raft::Token token, Ready ready,
                           size_t max_bytes) {
  if (!StandsBy(waiting, ready)) {
    HandOver(waiting, token, NoAnswer(waiting.partition));
    return;
  }
  storage::ReadRequest request{waiting.partition, ready.range->from, ready.range->end, max_bytes};
  if (const auto* loose = std::get_if<InLoose>(&waiting.request)) {
    const auto fetch = loose_.find(loose->fetch);
    if (fetch != loose_.end() && fetch->second.caller == Caller::kClient) {
      request.turn = storage::ReadTurn::OfClient(max_bytes);
    }
  }
  ReadLog(context_, request,
          [this, waiting, token, ready](const storage::ReadResult& result, Steps& steps) {
            Ready answer = NoAnswer(waiting.partition);
            if (StandsBy(waiting, ready)) {
              const absl::Status status = StatusOfRead(result);
              if (status.ok()) {
                answer.entry = ready.entry;
                answer.entry.batches = *result;
              }
              steps.NoteRead(waiting.partition, ready.range->from, status);
            }
            HandOver(waiting, token, std::move(answer));
          });
}

std::vector<uint64_t> Fetches::Loose() const {
  std::vector<uint64_t> ids;
  for (const auto& [id, fetch] : loose_) ids.push_back(id);
  return ids;
}

void Fetches::EndWait(uint64_t id, Steps& steps) {
  ServeOffers(id);
  const auto found = loose_.find(id);
  if (found == loose_.end()) return;
  LooseFetch& fetch = found->second;
  const bool over = !fetch.answer.entries.empty() || context_.now >= fetch.deadline;
  if (!over || fetch.deadline == kNever || fetch.waiting.empty()) return;
  fetch.deadline = kNever;
  // Some of these answers have to wait for a sync. FinishLoose is called again in each round.
  for (const auto& [partition, token] : fetch.waiting) {
    steps.Add({partition, raft::FetchWaitOver{token}});
  }
}

void Fetches::FinishLoose(uint64_t id) {
  const auto found = loose_.find(id);
  if (found == loose_.end() || !found->second.waiting.empty()) return;
  LooseFetch done = std::move(found->second);
  loose_.erase(found);
  LooseUse& use = done.caller == Caller::kClient ? reader_use_ : replica_use_;
  use.bytes -= done.bytes;
  --use.count;
  done.reply(Respond(context_, std::move(done.answer)));
}

MonoTime Fetches::next_deadline() const {
  MonoTime next = kNever;
  for (const auto& [key, session] : sessions_.all()) next = std::min(next, session.deadline());
  for (const auto& [id, fetch] : loose_) next = std::min(next, fetch.deadline);
  return next;
}

bool Fetches::Fail(raft::Token token) {
  const auto found = waiting_.find(token);
  if (found == waiting_.end()) return false;
  const Waiting waiting = found->second;
  waiting_.erase(found);
  HandOver(waiting, token, NoAnswer(waiting.partition));
  return true;
}

}  // namespace quorum::shard
