// `quorumctl undo`. It reads the last write and the old value of each key, and only then writes.
// Each write has the last one as its condition, so that it overwrites no later work.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/keys/key_batches.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/log_times.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/keys/undo_period.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

// A Put refuses a longer key and the empty one, which only an append can have written.
constexpr size_t kPutKeyBytesMax = 4 << 10;
constexpr int64_t kKeysPerProgress = 1024;

struct UndoCommand : KeyOrPrefixCommand {
  std::optional<int64_t> since_ms;
  std::optional<int64_t> until_ms;
  bool all = false;
  bool dry_run = false;
  bool also_repeated = false;
  bool keep_new = false;
  UndoPeriod period;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--all", &all, "All keys of the topic").Excludes("--prefix").Excludes("--key");
    DeclareInstant(options, "--since", &since_ms, "The time or age at which the mistake began")
        .Required();
    DeclareInstant(options, "--until", &until_ms, "A time or age after its end, or now").Required();
    options.Flag("--dry-run", &dry_run, "List the changes, and write nothing");
    options.Flag("--also-repeated", &also_repeated,
                 "Also revert keys whose later writes only repeat values of the period");
    options.Flag("--keep-new", &keep_new, "Delete no key, and list those that the period created");
  }
  std::string Check(const Globals& globals) override {
    if (std::string fault = KeyOrPrefixCommand::Check(globals); !fault.empty()) return fault;
    if (!all && key.value_or("").empty()) return "name a key or a prefix, or pass --all";
    period = {*since_ms, *until_ms, IsRelativeTime(globals.given.at("--since")),
              IsRelativeTime(globals.given.at("--until"))};
    return TimeRangeFault(since_ms, until_ms);
  }
  Need Needs() const override {
    return {dry_run ? v1::ACCESS_ROLE_READ : v1::ACCESS_ROLE_WRITE, target.topic};
  }
  ExitCode Run(Session& session) override;

  // The command that undoes `other` for the same keys.
  std::string CommandFor(const UndoPeriod& other) const {
    const std::string keys = all ? "--all" : (by_prefix() ? "--prefix=" : "--key=") + *key;
    std::vector<std::string> words = {keys, "--since=" + text::FormatTime(other.since_ms),
                                      "--until=" + text::FormatTime(other.until_ms)};
    // A key that this undo brings back may have a resource again by then.
    if (keep_new) words.emplace_back("--keep-new");
    return Suggest("undo", {target.ToString()}, words);
  }
};

class Undo {
 public:
  Undo(const UndoCommand& command, const Topic& topic, const PastKeys& past,
       const ScannedPeriod& scanned, const PastKeys::Entries& old)
      : command_(command),
        session_(past.session),
        past_(past),
        scanned_(scanned),
        old_(old),
        batches_(session_, topic, KeyBatches::Order::kNone,
                 [this](const KeyBatches::Write& write, const Error& error) {
                   const KeyPlace place(*write.partition, write.put.binary_key());
                   --(write.deletes ? deleted_ : restored_);
                   written_.erase(place);
                   const bool raced = error.reason == v1::ERROR_REASON_CONDITION_FAILED;
                   const bool full = error.reason == v1::ERROR_REASON_QUOTA_EXCEEDED;
                   ++(raced ? raced_ : refused_);
                   Keep(place, raced ? kLaterWrite : full ? "tenant-full" : "value-size");
                 }) {}

  ExitCode Run() {
    session_.Note(absl::StrCat(command_.dry_run ? "dry run of " : "undoing ", times_));
    ListDamagedKeys();
    for (const auto& [place, entry] : scanned_.writes.last()) {
      if (IsSame(place, entry)) {
        ++unchanged_;
      } else if (const char* reason = WhyKept(place, entry); reason == nullptr) {
        Plan(place, entry);
      } else if (!scanned_.writes.IsWrittenInPeriod(place)) {
        Keep(place, reason);
      }
    }
    session_.streams.out.flush();
    const auto total = static_cast<uint64_t>(restored_ + deleted_);
    for (const auto* places : {&freeing_, &creating_, &growing_}) RevertAll(*places, total);
    if (batches_.failure().has_value()) return Fail(batches_.failure()->error);
    Summarize();
    AdviseToFinish();
    if (!written_.empty()) AdviseToReverse();
    if (refused_ == 0) return ExitCode::kDone;
    session_.Explain(what_ + ": incomplete",
                     absl::StrCat("keys whose old value is refused stay damaged: ", refused_),
                     "for tenant-full, raise tenant.bytes and run the command again with " +
                         times_ + "; for key-size and value-size, append the value of get --at");
    return ExitCode::kFailed;
  }

 private:
  static constexpr char kLaterWrite[] = "later-write";
  static constexpr char kKeySize[] = "key-size";

  // Null if the key had no value.
  const v1::KeyEntry* OldOf(const KeyPlace& place) const {
    const auto found = old_.find(place);
    return found == old_.end() ? nullptr : &found->second;
  }

  bool IsSame(const KeyPlace& place, const v1::KeyEntry& last) const {
    const v1::KeyEntry* old = OldOf(place);
    if (old == nullptr) return last.deleted();
    return !last.deleted() && ValueOf(last) == ValueOf(*old) && last.has_ttl() == old->has_ttl();
  }

  // Null if the key is to be reverted.
  const char* WhyKept(const KeyPlace& place, const v1::KeyEntry& last) const {
    const v1::KeyEntry* old = OldOf(place);
    if (last.has_ttl() || (old != nullptr && old->has_ttl())) return "ttl";
    if (TimeMsOf(last) >= scanned_.period.until_ms &&
        !(command_.also_repeated && scanned_.writes.OnlyRepeats(place, old))) {
      return kLaterWrite;
    }
    if (old == nullptr) return command_.keep_new ? "new" : nullptr;
    const size_t key_bytes = place.second.size();
    return key_bytes == 0 || key_bytes > kPutKeyBytesMax ? kKeySize : nullptr;
  }

  // In a busy topic, the few kept keys that the mistake has touched would be lost among the others.
  void ListDamagedKeys() {
    std::vector<std::pair<const KeyPlace*, const char*>> damaged;
    for (const auto& [place, entry] : scanned_.writes.last()) {
      const char* reason = IsSame(place, entry) ? nullptr : WhyKept(place, entry);
      if (reason == kLaterWrite) {
        if (TimeMsOf(entry) == scanned_.period.until_ms) ++kept_at_until_;
        if (scanned_.writes.OnlyRepeats(place, OldOf(place))) ++kept_repeated_;
      }
      if (reason != nullptr && scanned_.writes.IsWrittenInPeriod(place)) {
        damaged.emplace_back(&place, reason);
      }
    }
    if (damaged.empty()) return;
    session_.Warn(absl::StrCat(
        "kept keys that were written in the period may still be damaged, and are listed first: ",
        damaged.size()));
    for (const auto& [place, reason] : damaged) Keep(*place, reason);
    session_.streams.out.flush();
  }

  void Plan(const KeyPlace& place, const v1::KeyEntry& last) {
    const v1::KeyEntry* old = OldOf(place);
    ++(old == nullptr ? deleted_ : restored_);
    if (command_.dry_run)
      return old == nullptr ? Print("delete", place) : Print("put", place, &ValueOf(*old));
    if (last.deleted()) {
      creating_.push_back(&place);
    } else {
      const bool grows = old != nullptr && ValueOf(*old).size() > ValueOf(last).size();
      (grows ? growing_ : freeing_).push_back(&place);
    }
  }

  // Returns when these writes have ended, so that later ones find the room that they have freed.
  void RevertAll(const std::vector<const KeyPlace*>& places, uint64_t total) {
    for (const KeyPlace* place : places) {
      if (batches_.failure().has_value()) break;
      Revert(*place);
      if (++sent_ % kKeysPerProgress != 0) continue;
      session_.streams.out.flush();
      session_.ShowProgress("of the keys", static_cast<uint64_t>(sent_), total);
    }
    batches_.Flush();
  }

  void Revert(const KeyPlace& place) {
    const v1::KeyEntry& last = scanned_.writes.last().at(place);
    const v1::KeyEntry* old = OldOf(place);
    KeyBatches::Write write{sent_,
                            place.first,
                            {},
                            last.deleted(),
                            last.deleted() ? "" : last.version(),
                            /*deletes=*/old == nullptr};
    write.put.set_binary_key(place.second);
    if (old != nullptr) write.put.set_binary_value(ValueOf(*old));
    written_.insert(place);
    batches_.Add(std::move(write));
  }

  void Keep(const KeyPlace& place, const char* reason) {
    ++kept_;
    if (reason == kKeySize) ++refused_;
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
      if (reason != nullptr && scanned_.writes.IsWrittenInPeriod(place)) json["inPeriod"] = true;
      out << Line(json);
    } else if (value == nullptr && reason == nullptr) {
      out << absl::StrFormat("%-6s  %s\n", action, name);
    } else {
      out << absl::StrFormat("%-6s  %-12s  %s\n", action, name,
                             value == nullptr ? reason : text::Escaped(*value));
    }
  }

  ExitCode Fail(const Error& error) const {
    if (error.reason == v1::ERROR_REASON_QUOTA_EXCEEDED && error.metadata.count("tenant") == 0) {
      session_.Warn(
          "raise the limit before you repeat the undo, because deleting keys until they fit "
          "--table-memory erases the history");
    }
    if (batches_.written() == 0) return batches_.Fail(what_, command_.target);
    session_.Explain(absl::StrCat(what_, ": stopped after ", batches_.written(), " keys"), error,
                     "run the command again with " + times_);
    session_.Note("to reverse this part, find the times of its writes: " +
                  Suggest("history", {command_.target.ToString()},
                          {"--since=" + text::FormatTime(scanned_.scanned_at_ms)}));
    return ExitCode::kUnknown;
  }

  void Summarize() const {
    if (restored_ + deleted_ + kept_ == 0) {
      session_.Note(
          "quorumctl: no selected key differs from its state before --since; see the times of the "
          "writes: " +
          Suggest("history", {command_.target.ToString()}));
    }
    Json json{{"restored", absl::StrCat(restored_)},
              {"deleted", absl::StrCat(deleted_)},
              {"unchanged", absl::StrCat(unchanged_)},
              {"kept", absl::StrCat(kept_)},
              {"since", text::FormatTime(scanned_.period.since_ms)},
              {"until", text::FormatTime(scanned_.period.until_ms)}};
    if (command_.dry_run) json["dryRun"] = true;
    session_.ClearProgress();
    session_.streams.out << (session_.json
                                 ? Line(json)
                                 : absl::StrFormat(
                                       "%srestored %d, deleted %d, unchanged %d, kept %d\n",
                                       command_.dry_run ? "dry run: " : "", restored_, deleted_,
                                       unchanged_, kept_));
    session_.streams.out.flush();
  }

  void AdviseToFinish() const {
    if (raced_ > 0) {
      session_.Warn(
          absl::StrCat("keys that were written during the undo may still be damaged: ", raced_));
    }
    if (kept_at_until_ > 0) {
      session_.Warn(absl::StrCat(
          "--until is exclusive, and kept keys have exactly that time: ", kept_at_until_,
          ". To revert them too, repeat the command with ",
          UndoPeriod{scanned_.period.since_ms, scanned_.period.until_ms + 1}.ToString()));
    }
    if (kept_repeated_ > 0) {
      session_.Warn(absl::StrCat(
          "kept keys have only been given values of the period again, as by an undo that began "
          "too late: ",
          kept_repeated_, ". To revert them too, repeat the command with ", times_,
          " --also-repeated"));
    }
  }

  // The history has the exact times of the undo's writes. Each of them directly follows the last
  // write that the scan has seen, because that was its condition.
  void AdviseToReverse() {
    UndoPeriod own{INT64_MAX, 0};
    std::vector<int64_t> others_ms;
    PastKeys keys = past_;
    keys.keys_only = true;
    const auto error =
        keys.Read(scanned_.scanned_at_ms, std::nullopt, [&](const v1::HistoryResponse& page) {
          for (const v1::KeyEntry& entry : page.entries()) {
            const KeyPlace place(entry.partition(), KeyOf(entry));
            if (written_.count(place) == 0 ||
                entry.offset() <= scanned_.writes.last().at(place).offset()) {
              others_ms.push_back(TimeMsOf(entry));
              continue;
            }
            written_.erase(place);
            own.since_ms = std::min(own.since_ms, TimeMsOf(entry));
            own.until_ms = std::max(own.until_ms, TimeMsOf(entry) + 1);
          }
          return true;
        });
    if (error.has_value() || !written_.empty()) {
      return session_.Note("to reverse this undo, find the times of its writes: " +
                           Suggest("history", {command_.target.ToString()}));
    }
    const auto others = std::count_if(others_ms.begin(), others_ms.end(), [&own](int64_t time_ms) {
      return time_ms >= own.since_ms && time_ms < own.until_ms;
    });
    session_.Note(absl::StrCat(
        "to reverse this undo",
        others == 0 ? "" : absl::StrCat(", but also ", others, " of the other writers' writes"),
        ": ", command_.CommandFor(own)));
  }

  const UndoCommand& command_;
  const Session& session_;
  const PastKeys& past_;
  const ScannedPeriod& scanned_;
  const PastKeys::Entries& old_;
  KeyBatches batches_;
  const std::string what_ = "undo in " + command_.target.ToString();
  const std::string times_ = scanned_.period.ToString();
  std::set<KeyPlace> written_;
  // The planned writes, in the order that needs the least room. New keys precede larger values,
  // because tenant.bytes allows those twice as much.
  std::vector<const KeyPlace*> freeing_;
  std::vector<const KeyPlace*> creating_;
  std::vector<const KeyPlace*> growing_;
  int64_t sent_ = 0;
  int64_t restored_ = 0;
  int64_t deleted_ = 0;
  int64_t unchanged_ = 0;
  int64_t kept_ = 0;
  // Parts of `kept_`.
  int64_t raced_ = 0;
  int64_t refused_ = 0;
  int64_t kept_at_until_ = 0;
  int64_t kept_repeated_ = 0;
};

ExitCode UndoCommand::Run(Session& session) {
  if (const auto refused = RefuseFuture(session, target, "--since", *since_ms)) return *refused;
  const std::string what = "undo in " + target.ToString();
  const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
  if (!topic.ok()) return FailRead(session, what, topic.error(), target);
  const PastKeys past{session,
                      target,
                      key.value_or(""),
                      all || by_prefix(),
                      /*keys_only=*/false,
                      topic.value().topic_id()};
  const std::expected<ScannedPeriod, ExitCode> scanned = ReadPeriod(past, period, what);
  if (!scanned) return scanned.error();
  const Result<PastKeys::Entries> old =
      past.StateBefore(scanned->period.since_ms, &scanned->writes.last());
  if (!old.ok()) return FailRead(session, what, old.error(), target);
  return Undo(*this, topic.value(), past, *scanned, old.value()).Run();
}

const Verb<UndoCommand> kUndo("undo", R"(Give keys the values that they had before a mistake.

Examples:
  quorumctl undo cfg --prefix=web/ --since=15m --until=10m --dry-run
  quorumctl undo cfg web/color --since=2026-01-31T12:00-05:00 --until=2026-01-31T12:05-05:00

What is reverted:
  - Each key that was last written from --since on and before --until gets the value that it had
    before --since, or is deleted if it had none.
  - Good writes in that period are reverted too. So --until=now also reverts good work since the
    mistake, except in the keys that are kept.
  - quorumctl history shows the times; a time without a zone is UTC.
  - The topic's history must reach back to --since; otherwise nothing is written, and the exit
    code is 1.
  - The writes that free room come first, so the bad keys do not count against tenant.bytes.

These keys are kept as they are, and listed with the reason:
  later-write  the key was written from --until on, or during the undo
  new          it had no value before --since, and --keep-new is given. Use that option if a
               controller must free a key's resource before the key goes
  ttl          it has or had a TTL, and a lock must never return
  key-size     it is empty or above 4 KiB, so only append can write it
  value-size   a Put refuses its old value, which --dry-run does not foresee
  tenant-full  its old value exceeds tenant.bytes, likewise. Raise that, and repeat the undo
After one of the last three, the other keys are reverted, and the exit code is 1.

The warnings, and what to do:
  kept keys that were written in the period may still be damaged
      The mistake touched them, and somebody wrote them again. They come first, and have
      "inPeriod":true in JSON. Check them, and take old values from get --at.
  --until is exclusive
      Kept writes have exactly that time, as when you copy it from the last bad write. Repeat the
      command with the printed times.
  kept keys have only been given values of the period again
      An earlier undo began too late, and restored bad values. Repeat the command with the right
      --since and --also-repeated, which still keeps other later work.
  --since lies before the creation
      No key has an old value, so all keys of the period are deleted. Check the time and its zone.
  this machine's clock is behind or ahead
      Ages and now are off by that much. If the log is over a minute ahead of this machine, undo
      counts them by the leaders' clock. Copy the times from quorumctl history.
  writes share a time with an earlier batch
      A clock had jumped ahead, so these writes may be older than --since. Check them in
      quorumctl history, and undo single keys. This check needs read on the whole topic.

Limits:
  - Undo refuses a log whose time is ahead of both your machine and its leaders by over a
    minute. A log's time never falls, so after a clock jump good and bad writes share one time.
  - An undo is not atomic. If it is interrupted, repeat it with the absolute times that it has
    printed. It only appends, so versions rise, and it prints the command that reverses it. It
    does not restore headers.
  - If another writer creates and deletes a key during the undo, its old value may still return,
    because the key looks untouched.)");

}  // namespace
}  // namespace quorum::client::quorumctl
