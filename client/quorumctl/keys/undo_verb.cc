// `quorumctl undo`. It reads the last write and the old value of each key, and only then writes.
// Each write has the last one as its condition, so that it overwrites no later work.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/quorumctl/keys/key_batches.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/records/reading.h"
#include "client/system_clock.h"
#include "service/base/text/quantities.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kUsualSkewMs = 100;
constexpr int64_t kLogAheadMsMax = 60'000;
// A Put refuses a longer key and the empty one, which only an append can have written.
constexpr size_t kPutKeyBytesMax = 4 << 10;
constexpr int64_t kKeysPerProgress = 1024;

struct UndoCommand : KeyOrPrefixCommand {
  std::optional<int64_t> since_ms;
  std::optional<int64_t> until_ms;
  bool all = false;
  bool dry_run = false;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--all", &all, "All keys of the topic").Excludes("--prefix").Excludes("--key");
    DeclarePastInstant(options, "--since", &since_ms, "The time or age at which the mistake began")
        .Required();
    DeclareInstant(options, "--until", &until_ms, "A time or age after its end, or now").Required();
    options.Flag("--dry-run", &dry_run, "List the changes, and write nothing");
  }
  std::string Check(const Globals& globals) override {
    if (std::string fault = KeyOrPrefixCommand::Check(globals); !fault.empty()) return fault;
    if (!all && key.value_or("").empty()) return "name a key or a prefix, or pass --all";
    // Otherwise a repetition with the printed times would revert later work.
    until_ms = std::min(*until_ms, SystemClock().WallTimeMs());
    return TimeRangeFault(since_ms, until_ms);
  }
  Need Needs() const override {
    return {dry_run ? v1::ACCESS_ROLE_READ : v1::ACCESS_ROLE_WRITE, target.topic};
  }
  ExitCode Run(Session& session) override;
};

class Undo {
 public:
  Undo(const UndoCommand& command, const Session& session, const Topic& topic)
      : command_(command),
        session_(session),
        past_{session,
              command.target,
              command.key.value_or(""),
              command.all || command.by_prefix(),
              /*keys_only=*/false,
              topic.topic_id()},
        batches_(session, topic, KeyBatches::Order::kNone,
                 [this](const KeyBatches::Write& write, const Error& error) {
                   --(write.deletes ? deleted_ : restored_);
                   Keep({*write.partition, write.put.binary_key()},
                        error.reason == v1::ERROR_REASON_CONDITION_FAILED ? "later-write"
                                                                          : "value-size");
                 }) {}

  ExitCode Run() {
    PastKeys::Entries last;
    int64_t latest_ms = 0;
    const auto error =
        past_.Read(command_.since_ms, std::nullopt, [&](const v1::HistoryResponse& page) {
          for (const v1::KeyEntry& entry : page.entries()) {
            last[{entry.partition(), KeyOf(entry)}] = entry;
            latest_ms = std::max(latest_ms, TimeMsOf(entry));
          }
          return true;
        });
    if (error.has_value()) return FailRead(session_, what_, *error, command_.target);
    const int64_t ahead_ms = latest_ms - SystemClock().WallTimeMs();
    if (ahead_ms > kLogAheadMsMax) {
      return session_.Abort(ExitCode::kFailed, what_ + ": nothing was written",
                            absl::StrCat("the log's time, ", text::FormatTime(latest_ms),
                                         ", is over a minute ahead of this machine's clock; after "
                                         "a clock jump, good and bad writes share one time"),
                            "check the clocks, or take the old values from quorumctl history");
    }
    if (ahead_ms > kUsualSkewMs) {
      session_.Warn(absl::StrCat("this machine's clock is at least ", ahead_ms,
                                 " ms behind the log's. If a part of the mistake is kept as later "
                                 "work, repeat the command with --since=",
                                 since_, " and a later --until"));
    }
    const Result<PastKeys::Entries> old = past_.StateBefore(*command_.since_ms, &last);
    if (!old.ok()) return FailRead(session_, what_, old.error(), command_.target);

    session_.Note(absl::StrCat(command_.dry_run ? "dry run of " : "undoing ", times_));
    for (const auto& [place, entry] : last) {
      const auto before = old.value().find(place);
      Revert(place, entry, before == old.value().end() ? nullptr : &before->second);
      if (batches_.failure().has_value()) break;
      if (++seen_ % kKeysPerProgress == 0 && !command_.dry_run) {
        session_.streams.out.flush();
        session_.ShowProgress("of the keys", static_cast<uint64_t>(seen_), last.size());
      }
    }
    batches_.Flush();
    return batches_.failure().has_value() ? Fail(batches_.failure()->error) : Summarize();
  }

 private:
  // `old` is null if the key had no value.
  void Revert(const KeyPlace& place, const v1::KeyEntry& last, const v1::KeyEntry* old) {
    const bool is_same = old == nullptr ? last.deleted()
                                        : !last.deleted() && ValueOf(last) == ValueOf(*old) &&
                                              last.has_ttl() == old->has_ttl();
    if (is_same) {
      ++unchanged_;
      return;
    }
    const auto& [partition, key] = place;
    if (last.has_ttl() || (old != nullptr && old->has_ttl())) return Keep(place, "ttl");
    if (TimeMsOf(last) >= *command_.until_ms) return Keep(place, "later-write");
    if (old != nullptr && (key.empty() || key.size() > kPutKeyBytesMax))
      return Keep(place, "key-size");
    ++(old == nullptr ? deleted_ : restored_);
    if (command_.dry_run)
      return old == nullptr ? Print("delete", place) : Print("put", place, &ValueOf(*old));
    KeyBatches::Write write{seen_,
                            partition,
                            {},
                            last.deleted(),
                            last.deleted() ? "" : last.version(),
                            /*deletes=*/old == nullptr};
    write.put.set_binary_key(key);
    if (old != nullptr) write.put.set_binary_value(ValueOf(*old));
    batches_.Add(std::move(write));
  }

  void Keep(const KeyPlace& place, const char* reason) {
    ++kept_;
    Print("keep", place, nullptr, reason);
  }

  void Print(const char* action, const KeyPlace& place, const std::string* value = nullptr,
             const char* reason = nullptr) const {
    session_.ClearProgress();
    std::ostream& out = session_.streams.out;
    const std::string name = text::Escaped(place.second);
    if (session_.json) {
      Json json{{"action", action}, {"partition", place.first}};
      AddBytes("key", place.second, session_.json_bytes, &json);
      if (value != nullptr) AddBytes("value", *value, session_.json_bytes, &json);
      if (reason != nullptr) json["reason"] = reason;
      out << Line(json);
    } else if (value == nullptr && reason == nullptr) {
      out << absl::StrFormat("%-6s  %s\n", action, name);
    } else {
      out << absl::StrFormat("%-6s  %-12s  %s\n", action, name,
                             value == nullptr ? reason : text::Escaped(*value));
    }
  }

  ExitCode Fail(const Error& error) const {
    if (error.reason == v1::ERROR_REASON_QUOTA_EXCEEDED) {
      session_.Warn(
          "raise the limit before you repeat the undo, because deleting keys until they fit "
          "--table-memory erases the history");
    }
    if (batches_.written() == 0) return batches_.Fail(what_, command_.target);
    session_.Explain(absl::StrCat(what_, ": stopped after ", batches_.written(), " keys"), error,
                     "run the command again with " + times_);
    return ExitCode::kUnknown;
  }

  ExitCode Summarize() const {
    if (restored_ + deleted_ + kept_ == 0) {
      session_.Note(
          absl::StrCat("quorumctl: no selected key differs from its state before --since; see the "
                       "times of the writes: quorumctl history ",
                       command_.target.ToString()));
    }
    Json json{{"restored", absl::StrCat(restored_)},
              {"deleted", absl::StrCat(deleted_)},
              {"unchanged", absl::StrCat(unchanged_)},
              {"kept", absl::StrCat(kept_)},
              {"since", since_},
              {"until", until_}};
    if (command_.dry_run) json["dryRun"] = true;
    session_.ClearProgress();
    session_.streams.out << (session_.json
                                 ? Line(json)
                                 : absl::StrFormat(
                                       "%srestored %d, deleted %d, unchanged %d, kept %d\n",
                                       command_.dry_run ? "dry run: " : "", restored_, deleted_,
                                       unchanged_, kept_));
    return ExitCode::kDone;
  }

  const UndoCommand& command_;
  const Session& session_;
  const PastKeys past_;
  KeyBatches batches_;
  const std::string what_ = "undo in " + command_.target.ToString();
  const std::string since_ = text::FormatTime(*command_.since_ms);
  const std::string until_ = text::FormatTime(*command_.until_ms);
  const std::string times_ = absl::StrCat("--since=", since_, " --until=", until_);
  int64_t seen_ = 0;
  int64_t restored_ = 0;
  int64_t deleted_ = 0;
  int64_t unchanged_ = 0;
  int64_t kept_ = 0;
};

ExitCode UndoCommand::Run(Session& session) {
  const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
  if (!topic.ok()) return FailRead(session, "undo in " + target.ToString(), topic.error(), target);
  return Undo(*this, session, topic.value()).Run();
}

const Verb<UndoCommand> kUndo("undo", R"(Give keys the values that they had before a mistake.

Examples:
  quorumctl undo cfg --prefix=web/ --since=10m --until=now --dry-run
  quorumctl undo cfg web/color --since=2026-01-31T12:00-05:00 --until=2026-01-31T12:05-05:00

Each key that was written from --since on gets its earlier value, or is deleted if it had none.
quorumctl history shows the times. The topic's history must reach back to --since; otherwise nothing
is written, and the exit code is 1.

These keys are kept as they are, and listed with the reason:
  later-write  the key was written from --until on, or during the undo
  ttl          it has or had a TTL, and a lock must never return
  key-size     it is empty or above 4 KiB, so only append can write it
  value-size   a Put refuses its old value, which --dry-run does not foresee

An undo is not atomic. If it is interrupted, repeat it with the absolute times that it has printed.
It only appends, so versions rise, and it can itself be undone. It does not restore headers.)");

}  // namespace
}  // namespace quorum::client::quorumctl
