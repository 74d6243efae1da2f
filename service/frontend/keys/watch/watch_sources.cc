// Only Close is called on a tail under the lock, because its other functions may answer at once.

#include "service/frontend/keys/watch/watch_sources.h"

#include <utility>

#include "base/check.h"
#include "base/plant.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::frontend {
namespace {

// So many partitions read pages at a time. Each waits until the client's stream has taken its last
// one.
constexpr size_t kListedAtOnce = 4;

}  // namespace

class WatchSources::Sink final : public TailSink {
 public:
  Sink(std::shared_ptr<WatchSources> sources, size_t index)
      : sources_(std::move(sources)), index_(index) {}

  void Send(std::shared_ptr<const TailMessage> message) override {
    sources_->OnTailMessage(index_, FlatBytes(message->bytes), tail.lock());
  }
  void End(const grpc::Status& status) override {
    sources_->OnTailEnded(index_, status, tail.lock());
  }
  bool HasEnded() override { return sources_->closed_; }
  bool Filters() const override { return true; }

  void AwaitReservation(const std::function<void()>& read) override {
    const auto await_turn = [sources = sources_, index = index_, read] {
      sources->memory_->WhenRoom([sources, index, read](std::shared_ptr<void> turn) {
        if (sources->KeepTurn(index, std::move(turn))) read();
      });
    };
    sources_->UseWindow(index_,
                        [&](TailWindow& window) { window.Ask(index_, kKeyPageBytes, await_turn); });
  }
  void GiveUpReservation() override {
    sources_->UseWindow(index_, [this](TailWindow& window) { window.GiveUp(index_); });
  }
  bool TakesRecords() override {
    MutexLock lock(&sources_->mutex_);
    return !sources_->closed_ && sources_->memory_->HasRoom() &&
           sources_->window_.TakesRecordsOf(index_);
  }

  // It owns the sink.
  std::weak_ptr<PartitionTail> tail;

 private:
  const std::shared_ptr<WatchSources> sources_;
  const size_t index_;
};

WatchSources::WatchSources(KeyTables& tables, Watchers& watchers, Spec spec,
                           std::vector<WatchPlan::Cursor> cursors, Hooks hooks)
    : tables_(tables),
      parts_(tables.parts()),
      watchers_(watchers),
      spec_(std::move(spec)),
      hooks_(std::move(hooks)),
      admission_(watchers.Enter(*spec_.topic, cursors.size())),
      memory_(admission_.memory),
      plan_(std::in_place, spec_.topic->id, spec_.filter, std::move(cursors),
            parts_.limits.key_page_entries_max),
      sources_(spec_.partitions.size()) {}

EntryMaker WatchSources::MakerOf(size_t index) const {
  return {{spec_.topic->id, spec_.partitions[index]},
          spec_.topic->policy.leases_keys,
          /*with_values=*/true,
          spec_.binary};
}

void WatchSources::Start() {
  std::vector<std::optional<OffsetAndEpoch>> positions;
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    for (size_t i = 0; admission_.charge && i < sources_.size(); ++i) {
      positions.push_back(plan_->cursor(i).position);
    }
  }
  if (positions.empty()) return hooks_.fail(NoMemoryForReaders().ToGrpc());
  for (size_t i = 0; i < positions.size(); ++i) {
    if (positions[i].has_value() || spec_.replays) {
      StartTail(i, positions[i]);
    } else if (i < kListedAtOnce) {
      ReadPage(i, "");
    }
  }
}

void WatchSources::ReadPage(size_t index, const std::string& from) {
  // The read goes on for a moment after the watch has ended.
  std::shared_ptr<void> hold;
  Offset min_offset;
  {
    MutexLock lock(&mutex_);
    if (closed_ || index >= sources_.size()) return;
    hold = tables_.Hold();
    min_offset = plan_->cursor(index).sync_offset;
  }
  if (hold == nullptr) return hooks_.fail(NodeShuttingDown().ToGrpc());
  const std::shared_ptr<WatchSources> self = shared_from_this();
  CallOptions options = spec_.options;
  options.deadline = LongestWait(parts_, options);
  options.cancelled = [self] { return self->closed_.load(); };
  // A key is the first one with itself as a prefix.
  const size_t entries_max = spec_.filter.exact ? 1 : parts_.limits.key_page_entries_max;
  const auto page =
      Share(KeyPage{spec_.filter, entries_max, /*with_values=*/true, spec_.binary, from});
  FillPage(tables_, options,
           {spec_.topic->name, MakerOf(index).partition, min_offset, /*has_read_index=*/true},
           page.get(), [hold, self, index, from, page](const grpc::Status& status) {
             self->KeepTurn(index, nullptr);
             const bool has_position = page->end.has_value() && page->end->epoch > Epoch(0);
             if (!status.ok() || !has_position) return self->OnPageFailed(index, from.empty());
             self->OnPage(index, from, page.get());
           });
}

void WatchSources::OnPage(size_t index, const std::string& from, KeyPage* page) {
  const std::shared_ptr<WatchSources> self = shared_from_this();
  v1::WatchResponse listed;
  listed.mutable_entries()->Swap(&page->entries);
  if (page->bytes > kLightBytesMax && !memory_->HasRoom()) {
    return memory_->WhenRoom([self, index, from](const std::shared_ptr<void>& turn) {
      if (self->KeepTurn(index, turn)) self->ReadPage(index, from);
    });
  }
  WatchPiece piece;
  if (!listed.entries().empty() && spec_.filter.Matches(KeyIn(listed.entries(0)))) {
    piece.entries =
        memory_->Keep(listed.SerializeAsString(), static_cast<size_t>(listed.entries_size()));
  }
  const bool is_last = spec_.filter.exact || !page->from.has_value();
  const auto go_on = [self, next = is_last ? index + kListedAtOnce : index,
                      more = is_last ? "" : *page->from] { self->ReadPage(next, more); };
  std::optional<OffsetAndEpoch> listed_at;
  bool needs_tail = is_last;
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    if (plan_->AddPage(index, std::move(piece), *page->end, is_last, go_on)) {
      listed_at = plan_->cursor(index).listed_at;
    }
    // A relayed tail of its own would pull all that is written while it connects.
    if (listed_at.has_value() && plan_->cursor(index).is_complete &&
        !HasReplicaHere(parts_, *spec_.topic, spec_.partitions[index])) {
      JoinFeed(index, *spec_.topic, *listed_at);
      needs_tail = sources_[index].feed == nullptr;
    }
  }
  if (!listed_at.has_value()) return hooks_.restart(/*replays=*/false);
  if (needs_tail) StartTail(index, listed_at);
  hooks_.on_news();
}

void WatchSources::OnPageFailed(size_t index, bool is_first) {
  if (!is_first) return hooks_.restart(/*replays=*/true);
  StartTail(index, std::nullopt);
  ReadPage(index + kListedAtOnce, "");
}

void WatchSources::StartTail(size_t index, std::optional<OffsetAndEpoch> from) {
  v1::TailRequest request;
  request.set_topic(spec_.topic->name);
  request.set_partition(spec_.partitions[index]);
  if (from.has_value()) {
    request.set_offset(from->offset.value());
  } else {
    request.set_earliest(true);
  }
  if (from.has_value() && from->epoch > Epoch(0)) request.set_last_epoch(from->epoch.value());
  // A relayed tail has all keys, so it runs as the node: the caller may have only a prefix.
  CallOptions own = spec_.options;
  own.caller = nullptr;
  std::shared_ptr<PartitionTail> tail;
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    if (Planted(Plant::kWatchSkipsAfterPage) && plan_->cursor(index).listed_at.has_value()) {
      request.clear_last_epoch();
      request.set_latest(true);
    }
    const auto sink = std::make_shared<Sink>(shared_from_this(), index);
    tail = std::make_shared<PartitionTail>(tables_.readers(), request, std::move(own), sink);
    sink->tail = sources_[index].tail = tail;
  }
  auto start = CheckTail(request);
  if (!start) return hooks_.fail(start.error().ToGrpc());
  start->partition = MakerOf(index).partition;
  tail->Begin(*start);
}

bool WatchSources::IsCurrent(size_t index, const std::shared_ptr<PartitionTail>& tail) const {
  return !closed_ && tail != nullptr &&
         (sources_[index].tail == tail || Planted(Plant::kSupersededTailDelivers));
}

void WatchSources::OnTailMessage(size_t index, const std::string& message,
                                 const std::shared_ptr<PartitionTail>& tail) {
  const v1::TailResponse outline = OutlineOf(message);
  const std::optional<OffsetAndEpoch> end = PositionAfter(outline);
  const EntryMaker maker = MakerOf(index);
  std::optional<CallError> error;
  bool goes_on = false;
  bool replays = false;
  {
    MutexLock lock(&mutex_);
    if (!IsCurrent(index, tail)) return;
    const WatchPlan::Cursor& cursor = plan_->cursor(index);
    const bool is_live = cursor.is_complete;
    std::vector<WatchedRecord> records;
    size_t batch = 0;
    size_t filtered = message.size();
    error = VisitKeys(message, [&](const RecordView& record, bool begins_batch) {
      batch += begins_batch ? 1 : 0;
      if (!spec_.filter.Matches(*record.key)) return;
      // Before that, a renewal may be the only record of its key.
      if (is_live && maker.leases_keys && MarksOf(record.bytes).renewal) return;
      records.push_back({record, batch});
      filtered -= record.bytes.size();
    });
    if (!is_live && spec_.payer != nullptr) {
      spec_.payer->NoteScanned(filtered);
      filtered_bytes_ += filtered;
    }
    if (!records.empty()) tables_.readers().feeds->NoteMessages(maker.partition, 1);
    std::vector<WatchPiece> pieces =
        MakePieces(records, maker, parts_.limits.key_page_entries_max, memory_.get());
    for (WatchPiece& piece : pieces) {
      if (!end.has_value()) piece.position.reset();
    }
    pieces.push_back({nullptr, end});
    window_.GiveUp(index);
    sources_[index].turn.reset();

    const auto topic = parts_.catalog.FindTopic(spec_.topic->id);
    const bool has_grown = topic != nullptr && !spec_.filter.partition.has_value() &&
                           topic->partitions.size() > spec_.topic->partitions.size();
    const auto read_on = [self = shared_from_this(), index, tail] { self->ReadOn(index, tail); };
    goes_on = !error.has_value() && !has_grown && !(outline.has_reset() && cursor.has_begun) &&
              plan_->Add(index, std::move(pieces), read_on);
    // Reading a snapshot delays its trim. Pages do not, so a long listing could start over forever.
    replays = outline.has_reset() && cursor.listed_at.has_value() && !cursor.is_complete;
    if (goes_on && cursor.is_complete && end.has_value() && topic != nullptr &&
        !outline.progress().has_stalled()) {
      JoinFeed(index, *topic, *end);
    }
  }
  if (error.has_value()) return hooks_.fail(error->ToGrpc());
  if (goes_on) {
    hooks_.on_news();
  } else {
    hooks_.restart(replays);
  }
}

void WatchSources::ReadOn(size_t index, const std::shared_ptr<PartitionTail>& tail) {
  {
    MutexLock lock(&mutex_);
    if (!IsCurrent(index, tail)) return;
  }
  tail->OnSent();
}

void WatchSources::OnTailEnded(size_t index, const grpc::Status& status,
                               const std::shared_ptr<PartitionTail>& tail) {
  {
    MutexLock lock(&mutex_);
    if (!IsCurrent(index, tail)) return;
  }
  hooks_.fail(status.ok() ? NodeShuttingDown().ToGrpc() : status);
}

void WatchSources::JoinFeed(size_t index, const controller::TopicView& topic,
                            OffsetAndEpoch position) {
  Source& source = sources_[index];
  if (source.feed != nullptr || position.epoch == Epoch(0)) return;
  // The feed would end at once.
  if (source.tail != nullptr && !source.tail->IsRelayed() &&
      source.tail->reader().replica().loading)
    return;
  std::shared_ptr<WatchFeed> feed = watchers_.FeedOf(topic, spec_.partitions[index]);
  // The topic may have grown this moment.
  if (feed->partition_count() != topic.partitions.size()) return;
  const auto member = feed->Join({spec_.filter, spec_.binary, position, hooks_.on_news});
  if (!member.has_value()) return;
  if (source.tail != nullptr && !Planted(Plant::kSupersededTailDelivers)) source.tail->Close();
  source = {nullptr, std::move(feed), *member};
}

void WatchSources::TakeFromFeed(size_t index) {
  Source& source = sources_[index];
  WatchFeed::News news = source.feed->Take(source.member);
  WatchPlan::Then then;
  if (news.dropped) {
    std::exchange(source.feed, nullptr)->Leave(source.member);
    then = [self = shared_from_this(), index, from = news.pieces.back().position] {
      self->StartTail(index, from);
    };
  }
  CHECK(plan_->Add(index, std::move(news.pieces), std::move(then)));
}

std::optional<WatchPlan::Message> WatchSources::Next(bool heartbeat,
                                                     std::vector<WatchPlan::Then>* then) {
  MutexLock lock(&mutex_);
  for (size_t i = 0; i < sources_.size(); ++i) {
    // The backlog of a slow client stays in the inbox, which is bounded.
    if (sources_[i].feed != nullptr && plan_->cursor(i).queued_bytes == 0) TakeFromFeed(i);
  }
  auto message = plan_->Next(heartbeat || filtered_bytes_ >= kKeyPageBytes, then);
  if (message.has_value()) filtered_bytes_ = 0;
  for (TailWindow::Work& read : GiveReservations()) then->push_back(std::move(read));
  return message;
}

bool WatchSources::KeepTurn(size_t index, std::shared_ptr<void> turn) {
  MutexLock lock(&mutex_);
  if (closed_) return false;
  // Another node may take any time.
  Source& source = sources_[index];
  if (source.tail == nullptr || !source.tail->IsRelayed()) source.turn = std::move(turn);
  return true;
}

template <typename Change>
void WatchSources::UseWindow(size_t index, Change change) {
  std::vector<TailWindow::Work> reads;
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    sources_[index].turn.reset();
    change(window_);
    reads = GiveReservations();
  }
  for (const TailWindow::Work& read : reads) read();
}

std::vector<TailWindow::Work> WatchSources::GiveReservations() {
  const MonoTime now = parts_.clock.Now();
  window_.Dequeue(window_.queued());
  window_.Queue(plan_->bytes());
  window_.ExpireReservations(now);
  return window_.Give(now);
}

void WatchSources::Close() {
  MutexLock lock(&mutex_);
  closed_ = true;
  for (const Source& source : std::exchange(sources_, {})) {
    if (source.tail != nullptr) source.tail->Close();
    if (source.feed != nullptr) source.feed->Leave(source.member);
  }
  plan_.reset();
  window_ = TailWindow();
  admission_.charge.Release();
  watchers_.Leave(spec_.topic->id, spec_.partitions.size());
}

}  // namespace quorum::frontend
