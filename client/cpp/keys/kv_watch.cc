// KV::Watch. Entries before `synced` may be old or incomplete, so they are kept aside until then.

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/keys/key_messages.h"
#include "client/cpp/keys/key_stream.h"
#include "client/kv.h"

namespace quorum::client {

class KeyMirror {
 public:
  KeyMirror(std::shared_ptr<KeyCalls> calls, v1::WatchRequest request, CallOptions options,
            size_t bytes_max)
      : calls_(std::move(calls)),
        request_(std::move(request)),
        options_(std::move(options)),
        bytes_max_(bytes_max) {
    stream_.emplace(*calls_, request_, options_);
  }

  bool Next(Duration time_max) {
    const EventLoop& loop = calls_->core()->loop;
    CHECK(!loop.OnLoopThread()) << "a callback may not block";
    const MonoTime deadline = time_max > kTimeMax ? kNever : loop.Now() + time_max;
    changed.clear();
    while (!error.has_value()) {
      const auto next = stream_->Next(deadline - loop.Now());
      if (next.has_value() && !next->ok()) OnFailure(next->error());
      if (next.has_value() && next->ok() && Take(next->value())) return true;
      if (loop.Now() >= deadline) return false;
    }
    return false;
  }

  std::map<std::string, KeyEntry> rows;
  std::set<std::string> changed;
  std::optional<Error> error;

 private:
  static size_t MemoryOfRow(const KeyEntry& row) {
    return 256 + 2 * row.key.size() + row.value.size();
  }

  void OnFailure(const Error& failure) {
    if (has_state_ && RetryPolicy::MayRepeat(CallKind::kRead, failure)) {
      stream_.emplace(*calls_, request_, CallOptions{kTimeMax, options_.on_retry});
    } else {
      Fail(failure);
    }
  }

  void Fail(Error failure) {
    error = std::move(failure);
    stream_.reset();
    rows.clear();
    changed.clear();
    puts_.clear();
    deletes_.clear();
  }

  // Returns whether the caller gets a step.
  bool Take(const KeyStream::Step& step) {
    request_.set_resume_token(step.message.resume_token());
    if (step.message.reset()) {
      puts_.clear();
      put_bytes_ = 0;
      for (const auto& row : rows) deletes_.insert(deletes_.end(), row.first);
    }
    for (const v1::KeyEntry& entry : step.message.entries()) Stage(entry);
    if (put_bytes_ <= bytes_max_ && step.current) Apply();
    if (put_bytes_ > bytes_max_ || row_bytes_ > bytes_max_) {
      Fail(ClientError(google::rpc::RESOURCE_EXHAUSTED,
                       absl::StrCat("the watched keys need more than ", bytes_max_,
                                    " bytes; use a longer prefix, or raise bytes_max")));
      return false;
    }
    return step.current && (!std::exchange(has_state_, true) || !changed.empty());
  }

  void Stage(const v1::KeyEntry& entry) {
    const std::string& key = KeyOf(entry);
    if (const auto old = puts_.extract(key)) put_bytes_ -= MemoryOfRow(old.mapped());
    if (!entry.deleted()) {
      deletes_.erase(key);
      put_bytes_ += MemoryOfRow(puts_[key] = DecodeKeyEntry(entry));
    } else if (rows.count(key) > 0) {
      deletes_.insert(key);
    }
  }

  void Apply() {
    changed = std::exchange(deletes_, {});
    for (const std::string& key : changed) row_bytes_ -= MemoryOfRow(rows.extract(key).mapped());
    row_bytes_ += std::exchange(put_bytes_, size_t{0});
    for (auto& [key, entry] : puts_) {
      const auto [place, is_new] = rows.try_emplace(key);
      KeyEntry& row = place->second;
      if (!is_new) row_bytes_ -= MemoryOfRow(row);
      const bool renews = entry.ttl.has_value() && entry.ttl == row.ttl;
      if (is_new || entry.value != row.value || (entry.version != row.version && !renews)) {
        changed.insert(key);
      }
      row = std::move(entry);
    }
    puts_.clear();
  }

  const std::shared_ptr<KeyCalls> calls_;
  v1::WatchRequest request_;
  const CallOptions options_;
  const size_t bytes_max_;
  std::optional<KeyStream> stream_;
  bool has_state_ = false;
  // The difference between `rows` and the messages so far. `rows` has all keys of `deletes_`.
  std::map<std::string, KeyEntry> puts_;
  std::set<std::string> deletes_;
  size_t put_bytes_ = 0;
  size_t row_bytes_ = 0;
};

KeyWatch::KeyWatch(std::unique_ptr<KeyMirror> mirror) : mirror_(std::move(mirror)) {}
KeyWatch::KeyWatch(KeyWatch&&) noexcept = default;
KeyWatch& KeyWatch::operator=(KeyWatch&&) noexcept = default;
KeyWatch::~KeyWatch() = default;

bool KeyWatch::Next() { return mirror_->Next(Duration::max()); }

Result<bool> KeyWatch::Poll(Duration time_max) {
  const bool has_step = mirror_->Next(time_max);
  if (error().has_value()) return *error();
  return has_step;
}

const std::map<std::string, KeyEntry>& KeyWatch::rows() const { return mirror_->rows; }
const std::set<std::string>& KeyWatch::changed() const { return mirror_->changed; }
const std::optional<Error>& KeyWatch::error() const { return mirror_->error; }

KeyWatch KV::Watch(const std::string& prefix, WatchOptions options) const {
  v1::WatchRequest request;
  if (options.one_key) {
    request.set_binary_key(prefix);
  } else {
    request.set_binary_prefix(prefix);
  }
  return KeyWatch(
      std::make_unique<KeyMirror>(calls_, std::move(request), options_.call, options.bytes_max));
}

}  // namespace quorum::client
