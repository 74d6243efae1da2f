#include "client/quorumctl/keys/prefix_deletion.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cpp/keys/key_stream.h"
#include "client/quorumctl/keys/folded_state.h"
#include "client/quorumctl/keys/key_batches.h"
#include "client/quorumctl/keys/key_command.h"

namespace quorum::client::quorumctl {
namespace {

class PrefixDeleter {
 public:
  PrefixDeleter(const Session& session, const PrefixDeletion& deletion)
      : session_(session),
        deletion_(deletion),
        calls_(KeyCallsOf(session, deletion.target)),
        topic_id_(deletion.topic_id) {}

  ExitCode Run() {
    auto list = RequestForPrefix<v1::ListRequest>();
    list.set_keys_only(true);
    std::optional<Error> read_error = calls_.List(
        list, session_.Call(), [this](const v1::ListResponse& page) { return Take(page); });
    if (read_error.has_value() && read_error->reason == v1::ERROR_REASON_QUOTA_EXCEEDED) {
      read_error = TakeWatched();
    }
    if (batches_.has_value()) {
      batches_->Flush();
      count_ = static_cast<int64_t>(batches_->written());
    }
    const std::optional<Error> error = HasFailed() ? batches_->failure()->error : read_error;
    if (!error.has_value() && deletion_.dry_run) {
      session_.streams.out.flush();
      session_.Note(absl::StrCat("dry run: would delete ", count_));
      return ExitCode::kDone;
    }
    if (!error.has_value()) {
      return session_.Done(Json{{"deleted", absl::StrCat(count_)}},
                           absl::StrCat("deleted ", count_));
    }
    const std::string what = "delete from " + deletion_.target.ToString();
    if (count_ == 0 || deletion_.dry_run) {
      return HasFailed() ? batches_->Fail(what, deletion_.target)
                         : FailRead(session_, what, *error, deletion_.target);
    }
    session_.Explain(absl::StrCat(what, ": stopped after ", count_, " keys"), *error,
                     "run the command again");
    return ExitCode::kUnknown;
  }

 private:
  template <typename Request>
  Request RequestForPrefix() const {
    Request request;
    request.set_binary_prefix(deletion_.prefix);
    if (topic_id_.has_value()) request.set_topic_id(*topic_id_);
    return request;
  }

  // Unlike List, a watch works if the keys exceed the nodes' memory.
  std::optional<Error> TakeWatched() {
    KeyStream stream(calls_, RequestForPrefix<v1::WatchRequest>(), {session_.timeout, {}});
    for (FoldedState state;;) {
      auto next = stream.Next(session_.timeout);
      if (!next.has_value()) continue;
      if (!next->ok()) return next->error();
      v1::WatchResponse& message = next->value().message;
      for (v1::KeyEntry& entry : *message.mutable_entries()) entry.clear_value_kind();
      if (!state.Pass(&message) || !message.synced()) continue;
      Take(message);
      return std::nullopt;
    }
  }

  // Deletes or prints the entries. Returns false after a failure.
  template <typename Page>
  bool Take(const Page& page) {
    session_.ClearProgress();
    topic_id_ = page.topic_id();
    for (const v1::KeyEntry& entry : page.entries()) {
      const KeyPlace place(entry.partition(), KeyOf(entry));
      // The watch repeats the partitions that List has covered.
      if (last_.has_value() && place <= *last_) continue;
      last_ = place;
      if (deletion_.dry_run) {
        PrintListed(session_, entry, /*keys_only=*/true);
        ++count_;
        continue;
      }
      Delete(place);
      if (HasFailed()) return false;
    }
    return true;
  }

  void Delete(const KeyPlace& place) {
    if (!batches_.has_value()) {
      Topic topic;
      topic.set_name(deletion_.target.topic);
      topic.set_topic_id(*topic_id_);
      batches_.emplace(session_, topic, KeyBatches::Order::kNone);
    }
    KeyBatches::Write write{++count_, place.first, {}};
    write.put.set_binary_key(place.second);
    write.deletes = true;
    batches_->Add(std::move(write));
  }

  bool HasFailed() const { return batches_.has_value() && batches_->failure().has_value(); }

  const Session& session_;
  const PrefixDeletion& deletion_;
  KeyCalls calls_;
  std::optional<uint64_t> topic_id_;
  std::optional<KeyPlace> last_;
  // From the first deletion on, because only a response tells the topic's id.
  std::optional<KeyBatches> batches_;
  int64_t count_ = 0;
};

}  // namespace

ExitCode DeletePrefix(const Session& session, const PrefixDeletion& deletion) {
  return PrefixDeleter(session, deletion).Run();
}

}  // namespace quorum::client::quorumctl
