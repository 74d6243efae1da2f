#include "service/shard/peers/leader_session.h"

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "service/base/check.h"
#include "service/base/plant.h"

namespace quorum::shard {
namespace {

FetchAnswer EndingAnswer(uint64_t session_id, uint64_t request_number, SessionError error) {
  FetchAnswer answer;
  answer.session = SessionAnswerPlace{session_id, 0, request_number, error};
  return answer;
}

size_t ParkedMax(const SessionRequestPlace& place) {
  return std::clamp<uint32_t>(place.parked_max, 1, kParkedPollsMax);
}

}  // namespace

FetchAnswerEntry ErrorEntry(PartitionId partition, raft::RaftError error) {
  FetchAnswerEntry entry;
  entry.partition = partition;
  entry.header.error = error;
  entry.has_epoch = false;
  return entry;
}

LeaderSession::LeaderSession(PeerIdentity follower, uint64_t session_id, std::set<Lane> lanes,
                             size_t read_bytes_max, std::function<size_t()> other_read_slots)
    : follower_(follower),
      session_id_(session_id),
      lanes_(std::move(lanes)),
      read_bytes_max_(read_bytes_max),
      other_read_slots_(std::move(other_read_slots)) {}

LeaderSession::Admission LeaderSession::Admit(const SessionRequestPlace& place) const {
  // Nobody can have received an answer that was not sent.
  if (place.newest_answer_seen > last_answer_) return Admission::kRefuse;
  if (place.request_number == executed_request_ + 1) return Admission::kExecute;
  const uint64_t ahead_max = RequestsOutMax(place.parked_max > 0);
  const bool early = place.request_number > executed_request_ &&
                     place.request_number - executed_request_ <= ahead_max;
  return early && held_.count(place.request_number) == 0 ? Admission::kHold : Admission::kRefuse;
}

void LeaderSession::Hold(FetchBatch batch, PeerReply reply, MonoTime deadline) {
  const SessionRequestPlace place = *batch.session;
  if (Planted(Plant::kPollOvertakesWithdrawal)) {
    newest_answer_seen_ = std::max(newest_answer_seen_, place.newest_answer_seen);
  }
  CHECK_EQ(held_.count(place.request_number), 0u);
  held_.emplace(place.request_number, Held{std::move(batch), std::move(reply), deadline});
}

bool LeaderSession::HasGap(MonoTime now) const {
  return std::any_of(held_.begin(), held_.end(),
                     [now](const auto& held) { return now >= held.second.deadline; });
}

MonoTime LeaderSession::deadline() const {
  MonoTime first = parked_.empty() ? kNever : parked_[FirstDue()].deadline;
  for (const auto& [number, held] : held_) first = std::min(first, held.deadline);
  return first;
}

std::optional<std::pair<FetchBatch, PeerReply>> LeaderSession::TakeHeld() {
  auto next = held_.extract(executed_request_ + 1);
  if (next.empty()) return std::nullopt;
  return std::make_pair(std::move(next.mapped().batch), std::move(next.mapped().reply));
}

std::optional<LeaderSession::Released> LeaderSession::Execute(const FetchBatch& batch,
                                                              PeerReply reply, MonoTime now,
                                                              MonoTime deadline,
                                                              const ReadCache& read_cache) {
  CHECK_EQ(batch.session->request_number, executed_request_ + 1);
  std::optional<Released> released;
  if (parked_.size() >= ParkedMax(*batch.session)) {
    released = AnswerParked(FirstDue(), GatherReady(read_cache));
  }
  executed_request_ = batch.session->request_number;
  executed_at_ = now;
  newest_answer_seen_ = std::max(newest_answer_seen_, batch.session->newest_answer_seen);
  unechoed_.erase(unechoed_.begin(), unechoed_.upper_bound(newest_answer_seen_));
  disk_room_ = batch.session->disk_room;
  wall_time_ms_ = batch.session->wall_time_ms;
  if (disk_room_ != DiskRoom::kNone) bytes_without_room_ = 0;
  max_bytes_ = batch.max_bytes;
  piece_bytes_ = batch.session->piece_bytes;
  parked_max_ = ParkedMax(*batch.session);
  spare_polls_ = batch.session->parked_max > 0;
  parked_.push_back(Parked{executed_request_, deadline, std::move(reply)});
  return released;
}

std::optional<raft::Token> LeaderSession::Await(PartitionId partition, Epoch epoch,
                                                raft::Token token) {
  std::optional<raft::Token> before = Remove(partition);
  entries_.insert_or_assign(partition, Entry{epoch, token, true, false});
  return before;
}

std::optional<raft::Token> LeaderSession::Remove(PartitionId partition) {
  ready_.erase(partition);
  from_disk_.erase(partition);
  unsynced_.erase(partition);
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return std::nullopt;
  const Entry entry = found->second;
  entries_.erase(found);
  if (!entry.waiting) return std::nullopt;
  return entry.token;
}

bool LeaderSession::Awaits(PartitionId partition, raft::Token token) const {
  const auto found = entries_.find(partition);
  return found != entries_.end() && found->second.waiting && found->second.token == token;
}

void LeaderSession::NoteUnsynced(PartitionId partition, raft::Token token) {
  if (Awaits(partition, token)) unsynced_.insert(partition);
}

void LeaderSession::Answer(PartitionId partition, raft::Token token, Ready ready) {
  if (!Awaits(partition, token)) return;
  unsynced_.erase(partition);
  Entry& entry = entries_.at(partition);
  entry.waiting = false;
  // An error ends the claim. The follower names the partition again when it retries.
  if (ready.entry.header.error != raft::RaftError::kNone) entry.withdrawn = true;
  if (const auto read = from_disk_.find(partition); read != from_disk_.end()) {
    read->second = 0;
    for (const RecordBatch& batch : ready.entry.batches) read->second += batch.size();
  }
  ready_.insert_or_assign(partition, std::move(ready));
}

void LeaderSession::Withdraw(PartitionId partition) {
  const auto found = entries_.find(partition);
  if (found == entries_.end() || found->second.withdrawn) return;
  Entry& entry = found->second;
  entry.withdrawn = true;
  const auto ready = ready_.find(partition);
  if (ready != ready_.end()) {
    // The ready answer belongs to the earlier role, and no other answer will follow it. So this
    // error must be a final one: the follower then asks again.
    ready->second =
        Ready{ErrorEntry(partition, raft::RaftError::kBrokerNotAvailable), std::nullopt};
    return;
  }
  if (!entry.waiting) return;
  ready_.insert_or_assign(
      partition, Ready{ErrorEntry(partition, raft::RaftError::kNotLeaderOrFollower), std::nullopt});
}

void LeaderSession::NoteTrim(PartitionId partition, Offset start) {
  const auto ready = ready_.find(partition);
  if (ready == ready_.end() || !ready->second.range.has_value()) return;
  if (ready->second.range->from < start) Withdraw(partition);
}

std::optional<LeaderSession::Released> LeaderSession::Flush(MonoTime now,
                                                            const ReadCache& read_cache) {
  if (parked_.empty()) return std::nullopt;
  const size_t first = FirstDue();
  const bool due = hurried_ || now >= parked_[first].deadline || parked_.size() > parked_max_;
  Gathering gathered = GatherReady(read_cache);
  if (due) return AnswerParked(first, std::move(gathered));
  if (gathered.entries.empty() && !gathered.piece.has_value()) return std::nullopt;
  // The newest has hardly waited, so the follower can judge the link by its time (peer_windows.h).
  return AnswerParked(parked_.size() - 1, std::move(gathered));
}

void LeaderSession::Hurry() {
  hurried_ = true;
  for (Parked& parked : parked_) parked.deadline = MonoTime::min();
}

void LeaderSession::SolicitEcho(uint64_t answer) {
  if (newest_answer_seen_ > answer) return;
  // While spare polls are missing, the follower will send one, which may echo an answer on its way.
  const bool echo_may_come = last_answer_ > answer && parked_.size() < parked_max_;
  if (parked_max_ == 1 || !echo_may_come) hurried_ = true;
}

bool LeaderSession::MaySendRecords() const {
  // Without spare polls, the two requests in flight are the bound.
  if (!spare_polls_) return true;
  size_t bytes = 0;
  for (const auto& [answer, carried] : unechoed_) bytes += carried;
  return bytes <= max_bytes_ / 2 || Planted(Plant::kSparePollIgnoresBudget);
}

size_t LeaderSession::FirstDue() const {
  const auto earlier = [](const Parked& a, const Parked& b) { return a.deadline < b.deadline; };
  return static_cast<size_t>(std::min_element(parked_.begin(), parked_.end(), earlier) -
                             parked_.begin());
}

LeaderSession::Released LeaderSession::AnswerParked(size_t index, Gathering gathered) {
  Released released;
  released.reply = std::move(parked_[index].reply);
  released.answer.entries = std::move(gathered.entries);
  released.answer.piece = std::move(gathered.piece);
  SessionAnswerPlace& place = released.answer.session.emplace(
      SessionAnswerPlace{session_id_, ++last_answer_, parked_[index].request_number});
  place.incomplete = !ready_.empty() || !from_disk_.empty() || !unsynced_.empty();
  place.executed_request = executed_request_;
  if (const size_t bytes = CarriedBytes(released.answer); bytes > 0) {
    // Merged entries bound the map, even if the follower never echoes.
    if (unechoed_.size() == RequestsOutMax(true)) {
      const size_t oldest = unechoed_.extract(unechoed_.begin()).mapped();
      unechoed_.begin()->second += oldest;
    }
    unechoed_.emplace(last_answer_, bytes);
  }
  parked_.erase(parked_.begin() + static_cast<ptrdiff_t>(index));
  hurried_ = false;
  return released;
}

LeaderSession::Gathering LeaderSession::GatherReady(const ReadCache& read_cache) {
  Gathering gathering;
  // Otherwise the answer counts as full from the start.
  gathering.has_records = !MaySendRecords();
  gathering.bytes_left = gathering.has_records ? 0 : max_bytes_;
  gathering.cut_bytes = gathering.piece_bytes = piece_bytes_;
  // The catalog comes first, because a node needs it before all other partitions.
  const auto catalog = ready_.find(kMetadataPartition);
  if (catalog != ready_.end() && Gather(catalog->first, &catalog->second, read_cache, &gathering)) {
    ready_.erase(catalog);
  }
  if (gathering.bytes_left > 0 && (crowded_ || !from_disk_.empty())) {
    GatherSmall(read_cache, &gathering);
  }
  // All partitions once, beginning with the first one that had no room in the last answer.
  std::vector<PartitionId> order;
  order.reserve(ready_.size());
  const auto middle = ready_.lower_bound(gather_from_);
  for (auto it = middle; it != ready_.end(); ++it) order.push_back(it->first);
  for (auto it = ready_.begin(); it != middle; ++it) order.push_back(it->first);
  crowded_ = false;
  for (const PartitionId& partition : order) {
    if (partition == kMetadataPartition) continue;
    if (Gather(partition, &ready_.at(partition), read_cache, &gathering)) {
      ready_.erase(partition);
    } else if (!std::exchange(gathering.lacks_read_budget, false) &&
               !std::exchange(crowded_, true)) {
      gather_from_ = partition;
    }
  }
  // One batch after the other, so that the follower holds few unfinished ones.
  const std::optional<BatchPiece>& piece = gathering.piece;
  if (piece.has_value() && piece->partition != kMetadataPartition &&
      ready_.count(piece->partition) > 0) {
    gather_from_ = piece->partition;
  }
  return gathering;
}

// A range is small if the cache holds all of it, and it fits. The smallest go first. The others
// still get their turn in the rest of an answer.
void LeaderSession::GatherSmall(const ReadCache& read_cache, Gathering* gathering) {
  if (bytes_without_room_ >= kBytesWithoutRoomMax * lanes_.size()) return;
  const size_t before = gathering->bytes_left;
  const size_t room =
      std::min(before, gathering->piece_bytes > 0 ? gathering->piece_bytes : before) / 2;
  // Among ranges of one size, the turns count.
  std::vector<std::tuple<size_t, bool, PartitionId>> small;
  for (const auto& [partition, ready] : ready_) {
    if (!ready.range.has_value() || partition == kMetadataPartition) continue;
    const auto cached = read_cache(partition, *ready.range, room);
    if (!cached.has_value() || cached->empty() || cached->back().next_offset() < ready.range->end)
      continue;
    size_t bytes = 0;
    for (const RecordBatch& batch : *cached) bytes += batch.size();
    small.emplace_back(bytes, partition < gather_from_, partition);
  }
  std::sort(small.begin(), small.end());
  const bool had_records = gathering->has_records;
  for (const auto& [bytes, had_turn, partition] : small) {
    if (before - gathering->bytes_left + bytes > room) break;
    if (Gather(partition, &ready_.at(partition), read_cache, gathering)) ready_.erase(partition);
  }
  const size_t used = before - gathering->bytes_left;
  if (used == 0) return;
  // Pieces and records from the disk wait for an answer without other records. They would starve
  // if small ranges counted.
  gathering->has_records = had_records;
  if (gathering->piece_bytes > 0) gathering->piece_bytes -= used;
  gathering->cut_bytes =
      gathering->piece_bytes > 0 ? gathering->piece_bytes : gathering->bytes_left;
}

bool LeaderSession::Gather(PartitionId partition, Ready* ready, const ReadCache& read_cache,
                           Gathering* gathering) {
  std::vector<RecordBatch>& batches = ready->entry.batches;
  if (ready->range.has_value()) {
    const bool disk_full = bytes_without_room_ >= kBytesWithoutRoomMax * lanes_.size();
    if (disk_full && partition != kMetadataPartition) return false;
    if (gathering->has_records && gathering->bytes_left == 0) return false;
    auto cached = read_cache(partition, *ready->range, gathering->bytes_left);
    if (!cached.has_value()) return ReadLater(partition, *ready, gathering);
    if (cached->empty()) return false;
    batches = *std::move(cached);
  }
  const size_t piece_bytes = gathering->piece_bytes;
  const size_t cut_bytes = gathering->cut_bytes;
  const bool in_pieces = ready->sent > 0 || (piece_bytes > 0 && !batches.empty() &&
                                             batches.front().size() > piece_bytes);
  if (in_pieces && !GatherPiece(partition, ready, gathering)) return false;
  size_t bytes = 0;
  for (size_t count = 0; count < batches.size(); ++count) {
    // Records from the disk were read for an earlier request, which the link may have allowed more.
    if (count > 0 && cut_bytes > 0 && bytes + batches[count].size() > cut_bytes) {
      batches.erase(batches.begin() + static_cast<ptrdiff_t>(count), batches.end());
      break;
    }
    bytes += batches[count].size();
  }
  // The cache returns no more than fits, except for a first batch. Records from the disk were read
  // earlier and may be too large now. They wait for a later answer, unless this one has no records
  // yet.
  const bool fits = bytes <= gathering->bytes_left || ready->range.has_value();
  if (!fits && gathering->has_records) return false;
  if (disk_room_ == DiskRoom::kNone && partition != kMetadataPartition) {
    bytes_without_room_ += in_pieces ? ready->sent : bytes;
  }
  gathering->bytes_left -= std::min(gathering->bytes_left, bytes);
  gathering->has_records = gathering->has_records || !batches.empty();
  gathering->entries.push_back(std::move(ready->entry));
  // If this entry is only a withdrawal, the records are still being read, and the read still
  // counts.
  if (!entries_.at(partition).waiting) from_disk_.erase(partition);
  return true;
}

bool LeaderSession::GatherPiece(PartitionId partition, Ready* ready, Gathering* gathering) const {
  std::vector<RecordBatch>& batches = ready->entry.batches;
  if (gathering->has_records) {
    // The cache is asked again when the partition has its turn.
    if (ready->range.has_value()) batches.clear();
    return false;
  }
  ready->range.reset();
  batches.erase(std::next(batches.begin()), batches.end());
  const absl::string_view whole = batches.front().bytes();
  const size_t most = gathering->piece_bytes > 0 ? gathering->piece_bytes : whole.size();
  const absl::string_view bytes = whole.substr(ready->sent, most);
  gathering->piece = BatchPiece{partition, ready->sent, whole.size(), std::string(bytes)};
  gathering->has_records = true;
  gathering->bytes_left -= std::min(gathering->bytes_left, bytes.size());
  ready->sent += bytes.size();
  if (ready->sent < whole.size()) return false;
  batches.clear();
  return true;
}

bool LeaderSession::ReadLater(PartitionId partition, const Ready& ready, Gathering* gathering) {
  if (from_disk_.size() >= kDiskReadsMax) return false;
  const size_t slots = AllowedReadSlots();
  const bool spent =
      from_disk_.size() >= slots || UnusedReadBytes(slots) < read_bytes_max_ / kDiskReadsMax;
  // The metadata log never waits for the records of other partitions to leave.
  if (spent && partition != kMetadataPartition) {
    gathering->lacks_read_budget = true;
    return false;
  }
  from_disk_.emplace(partition, 0);
  Entry& entry = entries_.at(partition);
  entry.waiting = true;
  uncached_.push_back(Uncached{partition, entry.token, ready, max_bytes_});
  return true;
}

size_t LeaderSession::UsedReadSlots() const {
  const size_t unused = UnusedReadBytes(kDiskReadsMax) * kDiskReadsMax / read_bytes_max_;
  return std::max(from_disk_.size(), kDiskReadsMax - unused);
}

size_t LeaderSession::AllowedReadSlots() const {
  if (other_read_slots_ == nullptr) return kDiskReadsMax;
  return kDiskReadsMax - std::min(other_read_slots_(), kDiskReadsMax - 1);
}

size_t LeaderSession::UnusedReadBytes(size_t slots) const {
  size_t unused = read_bytes_max_ * slots / kDiskReadsMax;
  for (const auto& [partition, bytes] : from_disk_) unused -= std::min(unused, bytes);
  return unused;
}

// A follower gets one read of each partition per round trip, so a lone read takes the whole budget.
std::vector<LeaderSession::Uncached> LeaderSession::TakeUncached() {
  if (uncached_.empty()) return {};
  const size_t share = UnusedReadBytes(AllowedReadSlots()) / uncached_.size();
  for (Uncached& uncached : uncached_) {
    const size_t least =
        uncached.partition == kMetadataPartition ? read_bytes_max_ / kDiskReadsMax : 0;
    uncached.max_bytes = std::min(uncached.max_bytes, std::max(share, least));
    const auto read = from_disk_.find(uncached.partition);
    if (read != from_disk_.end()) read->second = uncached.max_bytes;
  }
  return std::exchange(uncached_, {});
}

const LeaderSession::Entry* LeaderSession::FindClaim(PartitionId partition, Epoch epoch) const {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return nullptr;
  const Entry& entry = found->second;
  return entry.withdrawn || entry.epoch != epoch ? nullptr : &entry;
}

std::optional<MonoTime> LeaderSession::LastSeen(PartitionId partition, Epoch epoch) const {
  if (FindClaim(partition, epoch) == nullptr) return std::nullopt;
  return executed_at_;
}

bool LeaderSession::HasFollowedSince(PartitionId partition, Epoch epoch, uint64_t answer) const {
  if (FindClaim(partition, epoch) == nullptr) return false;
  return newest_answer_seen_ > answer ||
         (Planted(Plant::kParkedPollProvesARead) && parked_.size() > 1);
}

LeaderSession::Ending LeaderSession::End(SessionError error) {
  Ending ending;
  for (Parked& parked : std::exchange(parked_, {})) {
    ending.answers.push_back(
        Released{std::move(parked.reply), EndingAnswer(session_id_, parked.request_number, error)});
  }
  for (auto& [number, held] : std::exchange(held_, {})) {
    ending.answers.push_back(
        Released{std::move(held.reply), EndingAnswer(session_id_, number, error)});
  }
  for (const auto& [partition, entry] : entries_) {
    if (entry.waiting) ending.cancelled.emplace_back(partition, entry.token);
  }
  entries_.clear();
  ready_.clear();
  uncached_.clear();
  from_disk_.clear();
  unsynced_.clear();
  return ending;
}

}  // namespace quorum::shard
