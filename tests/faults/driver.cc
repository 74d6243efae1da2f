// The driver of the fault suite for the C++ library. driver.py describes its protocol.
//
//   driver ROLE NODES TOPIC NAME [OPTION...]

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "base/system_clock.h"
#include "client/admin.h"
#include "client/bootstrap.h"
#include "client/consume.h"
#include "client/consumer.h"
#include "client/get.h"
#include "client/keyed_table.h"
#include "client/kv.h"
#include "client/lead.h"
#include "client/owners_watch.h"
#include "client/partitioner.h"
#include "client/producer.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

using std::chrono::milliseconds;

// How often the driver looks at its commands while it waits for the library.
constexpr Duration kLook = milliseconds(50);
// Stands for the end of the input among the commands.
constexpr char kEnd[] = "";

template <typename... Words>
void Print(std::FILE* file, const Words&... words) {
  std::fputs(absl::StrCat(words..., "\n").c_str(), file);
  std::fflush(file);
}

void LogRetry(const RetryNotice& notice) { Print(stderr, "retry: ", notice.error.ToString()); }

void LogWarning(const std::string& text) { Print(stderr, "warning: ", text); }

class Commands {
 public:
  void ReadAll() {
    for (std::string line; std::getline(std::cin, line);) Add(line == "stop" ? kEnd : line);
    Add(kEnd);
  }

  // Returns whether the command has come, and waits for it at most for about `time_max`.
  bool Await(const std::string& command, Duration time_max = Duration(0)) {
    MutexLock lock(&mutex_);
    if (given_.count(command) == 0 && time_max > Duration(0)) changed_.WaitFor(&mutex_, time_max);
    return given_.count(command) > 0;
  }

  bool Take(const std::string& command) {
    MutexLock lock(&mutex_);
    return given_.erase(command) > 0;
  }

 private:
  void Add(const std::string& command) {
    MutexLock lock(&mutex_);
    given_.insert(command);
    changed_.NotifyAll();
  }

  Mutex mutex_;
  CondVar changed_;
  std::set<std::string> given_ ABSL_GUARDED_BY(mutex_);
};

struct Run {
  const QuorumClient& client;
  std::string topic;
  std::string name;
  std::map<std::string, int64_t> options;
  Commands& commands;

  bool Has(const std::string& option) const { return options.count(option) > 0; }
  milliseconds Millis(const std::string& option) const {
    return milliseconds(Has(option) ? options.at(option) : 0);
  }
  uint32_t partitions() const {
    return Has("partitions") ? static_cast<uint32_t>(options.at("partitions")) : 1;
  }
};

std::string NameOf(const Shard& shard) {
  return absl::StrCat(shard.grant().partition.index, " ", shard.grant().token.value());
}

int64_t NumberOf(const Shard& shard) {
  const TableRow* row = shard.Find("n");
  return row == nullptr ? 0 : std::atoll(row->value.c_str());
}

const Error* FailureOfAppend(const AppendOutcome& outcome) {
  if (const auto* refused = std::get_if<Refused>(&outcome)) return &refused->error;
  if (const auto* unknown = std::get_if<Unknown>(&outcome)) return &unknown->error;
  return nullptr;
}

std::string WordOf(const std::string& value, size_t index) {
  return std::vector<std::string>(absl::StrSplit(value, ' ')).at(index);
}

std::optional<Error> Visit(Shard& shard, const TableState& copy, const std::string& key) {
  const int64_t token = shard.grant().token.value();
  const std::string own = absl::StrCat(key, "/", token);
  std::optional<std::string> visits;
  if (const TableRow* found = shard.Find(own)) visits = found->value;
  const int64_t next = std::atoll(visits.value_or("0").c_str()) + 1;
  const AppendOutcome counted = shard.CompareAndSet(own, visits, absl::StrCat(next));
  if (IsConflict(counted)) {
    Print(stdout, "conflict ", own);
  } else if (const Error* error = FailureOfAppend(counted)) {
    return *error;
  }
  const std::string child = key.substr(0, key.size() - 2) + "vm";
  const std::string& old = copy.rows.at(key).value;
  const std::string& old_child = copy.rows.at(child).value;
  const std::string spec = WordOf(old, 0);
  const auto written =
      shard.Txn({{{key, IfValue(old)}, {child, IfValue(old_child)}},
                 {{key, absl::StrCat(spec, " ", spec, " ", token)},
                  {child, absl::StrCat(spec, " ", WordOf(old_child, 1), " ", token)}}});
  if (written.ok()) return std::nullopt;
  if (!IsConflict(written.error())) return written.error();
  Print(stdout, "conflict ", shard.Find(key)->value == old ? child : key);
  return std::nullopt;
}

std::optional<Error> Reconcile(Shard& shard) {
  // This applies the records that have arrived.
  shard.AwaitChanges(Duration(0));
  const TableState copy = shard.table();
  for (const auto& [key, row] : copy.rows) {
    if (!absl::EndsWith(key, "/db") || WordOf(row.value, 0) == WordOf(row.value, 1)) continue;
    if (std::optional<Error> error = Visit(shard, copy, key)) return error;
  }
  return std::nullopt;
}

std::optional<Error> Step(const Run& run, Shard& shard) {
  if (run.Has("reconcile")) return Reconcile(shard);
  if (shard.Find("poison") != nullptr) {
    return ClientError(google::rpc::INVALID_ARGUMENT, "the table has the key poison");
  }
  const AppendOutcome outcome =
      shard.Put("n", absl::StrCat(NumberOf(shard) + 1, " ", shard.grant().token.value()));
  const Error* error = FailureOfAppend(outcome);
  if (error == nullptr) return std::nullopt;
  Print(stdout, "failed ", NameOf(shard), " ", error->ToString());
  return run.Has("deadline") ? std::nullopt : std::optional(*error);
}

void Count(const Run& run, Shard& shard) {
  while (!run.commands.Await("count")) {
    if (shard.AwaitEnd(5 * kLook)) return;
  }
  do {
    if (std::optional<Error> error = Step(run, shard)) return shard.Fail(std::move(*error));
  } while (!shard.AwaitEnd(milliseconds(run.Has("last-word") ? 0 : 50)));
  if (!run.Has("last-word")) return;
  Print(stdout, "last ", NameOf(shard), Step(run, shard).has_value() ? " failed" : " ok");
}

void ShowChanges(Shard& shard) {
  for (std::set<std::string> keys = {"job"}; !keys.empty(); keys = shard.AwaitChanges()) {
    const TableRow* job = shard.Find("job");
    if (keys.count("job") == 0 || job == nullptr) continue;
    Print(stdout, "seen ", shard.grant().partition.index, " ", job->value);
  }
}

void Work(const Run& run, Shard& shard) {
  Print(stdout, "own ", NameOf(shard), " ", shard.table().rows.size(), " ", NumberOf(shard));
  while (run.Has("hang") && !run.commands.Await("return", kLook)) {
  }
  if (shard.state() == Shard::State::kOwned) {
    if (run.Has("changes")) {
      ShowChanges(shard);
    } else {
      Count(run, shard);
    }
  }
  Print(stdout, "end ", NameOf(shard));
}

std::optional<Error> PlayMember(const Run& run) {
  LeadOptions options;
  options.member = run.name;
  options.address = "at-" + run.name;
  options.follow = true;
  if (run.Has("deadline")) options.append_timeout = run.Millis("deadline");
  options.restart_on_error = run.Has("restart");
  options.leave_on_hang = run.Has("leave-stuck");
  options.on_retry = LogRetry;
  options.on_warning = LogWarning;
  options.on_error = [](uint32_t partition, const Error& error) {
    Print(stderr, "partition ", partition, ": ", error.ToString());
  };
  Member member(run.client, run.topic, options, [&run](Shard& shard) { Work(run, shard); });
  while (!member.AwaitEnd(kLook)) {
    if (run.commands.Take(kEnd)) member.Leave();
  }
  return member.Wait();
}

std::string PaddingOf(const Run& run) {
  if (!run.Has("pad")) return "";
  std::string padding(static_cast<size_t>(run.options.at("pad")), ' ');
  thread_local Prng prng(1);
  for (char& byte : padding) byte = static_cast<char>(prng.Next());
  return " " + padding;
}

std::optional<Error> PlayProducer(const Run& run) {
  ProducerOptions options;
  options.on_retry = LogRetry;
  Producer producer(run.client, options);
  for (uint32_t i = 1; !run.commands.Await(kEnd, milliseconds(10));) {
    if (!run.commands.Await("count")) continue;
    const uint32_t partition = i % run.partitions();
    const AppendOutcome outcome = producer.AppendAndWait(
        {{run.topic, partition}, {RecordOf(absl::StrCat(run.name, " ", i, PaddingOf(run)))}});
    if (const auto* committed = std::get_if<Committed>(&outcome)) {
      Print(stdout, "acked ", i, " ", partition, " ", committed->base_offset.value());
    } else {
      Print(stdout, std::holds_alternative<Refused>(outcome) ? "refused " : "unknown ", i, " ",
            FailureOfAppend(outcome)->ToString());
    }
    ++i;
  }
  return std::nullopt;
}

std::optional<Error> PlayTails(const Run& run, bool many) {
  ConsumerOptions options;
  options.one_stream = many;
  options.on_retry = LogRetry;
  Consumer consumer(run.client, options);
  for (uint32_t partition = 0; partition < (many ? run.partitions() : 1); ++partition) {
    consumer.Add(TailSpec{{run.topic, partition}});
  }
  while (!run.commands.Await(kEnd)) {
    const std::optional<ConsumerEvent> next = consumer.Next(kLook);
    if (!next.has_value()) continue;
    if (const auto* failure = std::get_if<TailFailure>(&next->event)) return failure->error;
    const auto* records = std::get_if<TailRecords>(&next->event);
    if (records == nullptr) continue;
    for (const TailRecord& one : records->records) {
      Print(stdout, "record ", next->partition.index, " ", one.offset.value(), " ",
            one.record.value());
    }
  }
  return std::nullopt;
}

std::optional<Error> HandleBatch(const Run& run, const Batch& batch) {
  const std::string name = absl::StrCat(batch.partition(), " ", batch.grant().token.value());
  std::string offsets;
  for (const TailRecord& one : batch.records()) absl::StrAppend(&offsets, " ", one.offset.value());
  Print(stdout, "batch ", name, offsets);
  const auto has = [&batch](const std::string& value) {
    return std::any_of(batch.records().begin(), batch.records().end(),
                       [&value](const TailRecord& one) { return one.record.value() == value; });
  };
  if (has("poison")) return ClientError(google::rpc::INVALID_ARGUMENT, "the batch has poison");
  bool lost = false;
  while (has("hang") && !lost && !run.commands.Await("return")) lost = batch.AwaitLoss(kLook);
  const milliseconds pause =
      run.Millis("pause") + run.Millis("each") * static_cast<int64_t>(batch.records().size());
  if (lost || (pause.count() > 0 && batch.AwaitLoss(pause))) {
    Print(stdout, "cancelled ", name);
    return ClientError(google::rpc::CANCELLED, "the partition is lost");
  }
  static std::atomic<int64_t> calls = 0;
  if (run.Has("flaky") && ++calls % run.options.at("flaky") == 0) {
    return ClientError(google::rpc::INTERNAL, "the handler is flaky");
  }
  Print(stdout, "handled ", name);
  return std::nullopt;
}

std::optional<Error> PlayConsume(const Run& run) {
  ConsumeOptions options;
  options.member = run.name;
  if (run.Has("batch")) options.batch_records_max = static_cast<size_t>(run.options.at("batch"));
  if (run.Has("latest")) options.start = TailFromLatest{};
  if (run.Has("since")) options.start = TailFromTime{run.options.at("since")};
  options.until_end = run.Has("until-end");
  options.store_interval = run.Millis("interval");
  options.cancelled = [&run] { return run.commands.Await(kEnd); };
  options.on_retry = LogRetry;
  options.on_warning = LogWarning;
  options.on_error = [](uint32_t partition, const Error& error) {
    Print(stderr, error.ToString());
    Print(stdout, "failed ", partition, " ", error.ToString());
  };
  return Consume(run.client, run.topic, run.topic + "-group", options,
                 [&run](const Batch& batch) { return HandleBatch(run, batch); });
}

std::optional<Error> PlayTable(const Run& run) {
  std::optional<KeyedTable> table;
  std::string shown;
  const auto look = [&table, &shown] {
    const TableRow* a = table->Find("a");
    const TableRow* b = table->Find("b");
    const std::string view =
        absl::StrCat(a == nullptr ? "-" : a->value, " ", b == nullptr ? "-" : b->value);
    if (std::exchange(shown, view) != view) Print(stdout, "rows ", view);
  };
  TableOptions options;
  options.consumer.on_retry = LogRetry;
  // The other libraries return a table only after its first sync.
  bool opened = false;
  // A callback is the only code that can see this table while it applies records.
  options.on_change = [&look, &opened](const std::string&, const TableRow*) {
    if (opened) look();
  };
  table.emplace(run.client, PartitionName{run.topic, 0}, options);
  while (!run.commands.Await(kEnd)) {
    const bool syncs = run.commands.Take("sync");
    if (syncs || !opened) {
      const Result<Offset> synced = table->Sync(std::chrono::seconds(30));
      if (!synced.ok()) return synced.error();
      opened = true;
    }
    look();
    if (syncs) Print(stdout, "synced ", shown);
    const Result<bool> polled = table->Poll(kLook);
    if (!polled.ok()) return polled.error();
  }
  return std::nullopt;
}

// OwnersWatch::Next cannot be interrupted, so the end of the input ends the process.
std::optional<Error> PlayOwners(const Run& run) {
  std::thread([&commands = run.commands] {
    while (!commands.Await(kEnd, kLook)) {
    }
    Print(stdout, "exit ok");
    std::_Exit(0);
  }).detach();
  OwnersWatch watch(run.client, run.topic, "", LogRetry);
  for (;;) {
    const Result<v1::Owners> owners = watch.Next();
    if (!owners.ok()) return owners.error();
    Print(stdout, "owners ", owners.value().members_size(), " ", owners.value().unowned_size());
  }
}

std::string KeyOutcome(const AppendOutcome& outcome) {
  if (IsConflict(outcome)) return "conflict";
  const Error* error = FailureOfAppend(outcome);
  if (error == nullptr) return "ok";
  return (std::holds_alternative<Refused>(outcome) ? "refused " : "unknown ") + error->ToString();
}

std::optional<Error> PlayKeys(const Run& run) {
  const Result<Topic> topic = Admin(run.client).DescribeTopic(run.topic);
  if (!topic.ok()) return topic.error();
  ProducerOptions options;
  options.on_retry = LogRetry;
  Producer producer(run.client, options);
  KeyState kept;
  for (std::string line; std::getline(std::cin, line);) {
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    const auto value = words.back() == "-" ? std::nullopt : std::optional(words.back());
    if (words[0] == "cas") {
      Print(stdout, "done ", KeyOutcome(producer.AppendAndWait(CompareAndSet(kept, value))));
    } else if (words[0] == "put") {
      const uint32_t partition = PartitionOfKey(words.at(1), topic.value().partition_count());
      AppendSpec spec{{run.topic, partition}, {RecordOf(words[1], value.value_or(""))}};
      if (!value.has_value()) spec.records[0].clear_value();
      Print(stdout, "done ", KeyOutcome(producer.AppendAndWait(spec)));
    } else {
      const Result<KeyState> state =
          GetKey(run.client, {run.topic, words.at(1), {}, words[0] == "stale"});
      if (state.ok()) kept = state.value();
      Print(stdout, "done ",
            state.ok() ? "ok " + kept.value.value_or("-") : "refused " + state.error().ToString());
    }
  }
  return std::nullopt;
}

std::string FailureOf(const Error& error) {
  if (IsLockLost(error)) return "lost";
  if (IsConflict(error)) return "conflict";
  return (IsRefused(error) ? "refused " : "unknown ") + error.ToString();
}

std::string PairsOf(const std::map<std::string, KeyEntry>& rows) {
  std::string text;
  for (const auto& [key, entry] : rows) absl::StrAppend(&text, " ", key, "=", entry.value);
  return text;
}

void HoldLock(const KeyLock& lock) {
  Print(stdout, "locked ", lock.token().value());
  for (std::string line; std::getline(std::cin, line) && line != "unlock";) {
    if (line == "await-loss" && lock.AwaitLoss()) return;
    if (line == "held") {
      Print(stdout, "held ", lock.Held() ? "true" : "false");
      continue;
    }
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    KeyTxn txn;
    txn.puts.push_back({words.at(1), words.at(2)});
    const auto result = lock.Txn(txn);
    Print(stdout, "fenced ", result.ok() ? "ok" : "failed " + result.error().ToString());
  }
}

std::string ObeyKV(const Run& run, const KV& kv, const std::vector<std::string>& words) {
  const std::string& verb = words[0];
  const std::string& key = words.at(1);
  if (verb == "get") {
    const auto got = kv.Get(key);
    if (!got.ok()) return "refused " + got.error().ToString();
    const std::optional<KeyEntry>& entry = got.value();
    return entry.has_value() ? absl::StrCat("ok ", entry->value, " ", entry->version) : "ok - -";
  }
  if (verb == "list") {
    const auto listed = kv.List(key);
    if (!listed.ok()) return "refused " + listed.error().ToString();
    std::map<std::string, KeyEntry> rows;
    for (const KeyEntry& entry : listed.value()) rows[entry.key] = entry;
    return "ok" + PairsOf(rows);
  }
  const auto ttl = [&words] { return milliseconds(std::atoi(words.back().c_str())); };
  if (verb == "lock") {
    const std::optional<Error> error = kv.Lock(key, {ttl(), run.name}, HoldLock);
    return error.has_value() ? FailureOf(*error) : "ok";
  }
  if (verb == "try" || verb == "cancel") {
    LockOptions limited;
    if (verb == "try") {
      limited.wait_max = ttl();
    } else {
      limited.ttl = std::chrono::hours(1);
      limited.cancelled = [end = SystemClock().Now() + ttl()] {
        return SystemClock().Now() >= end;
      };
    }
    const auto error = kv.Lock(key, limited, [&verb](const KeyLock& lock) {
      if (verb == "try") HoldLock(lock);
    });
    return error.has_value() ? FailureOf(*error) : "ok";
  }
  PutOptions options;
  if (verb == "cas") options.condition = words.at(3) == "-" ? IfAbsent() : IfVersion(words[3]);
  if (verb == "lease") options.ttl = ttl();
  const Result<KeyEntry> result =
      words.at(2) == "-" ? kv.Delete(key, options.condition) : kv.Put(key, words[2], options);
  if (verb == "echo" && result.ok()) return "ok " + result.value().value;
  return result.ok() ? "ok" : FailureOf(result.error());
}

std::optional<Error> ShowWatch(const Run& run, KeyWatch watch) {
  std::thread([&commands = run.commands] { commands.ReadAll(); }).detach();
  while (!run.commands.Await(kEnd)) {
    const Result<bool> changed = watch.Poll(kLook);
    if (!changed.ok()) return changed.error();
    if (changed.value()) Print(stdout, "map", PairsOf(watch.rows()));
  }
  return std::nullopt;
}

std::optional<Error> PlayKV(const Run& run) {
  KVOptions options;
  options.call.on_retry = LogRetry;
  const KV kv(run.client, run.topic, options);
  const std::set<std::string> of_lock = {"fenced", "held", "await-loss", "unlock"};
  for (std::string line; std::getline(std::cin, line);) {
    const std::vector<std::string> words = absl::StrSplit(line, ' ');
    if (words[0] == "watch") return ShowWatch(run, kv.Watch(words.at(1)));
    if (words[0] == "start") {
      const std::vector<std::string> call(words.begin() + 1, words.end());
      const auto write = [&run, &kv, call] {
        Print(stdout, "ended ", call.at(1), " ", ObeyKV(run, kv, call));
      };
      std::thread(write).detach();
    } else if (of_lock.count(words[0]) == 0) {
      Print(stdout, "done ", ObeyKV(run, kv, words));
    }
  }
  return std::nullopt;
}

// The library takes a folder, so the files get links in one beside them.
std::shared_ptr<Credentials> LoadTlsFiles() {
  CredentialOptions files;
  files.tls_dir = absl::StrCat(std::getenv("DRIVER_CERT"), ".links");
  // Another driver may have made them. Load reports any other failure.
  std::error_code ignored;
  std::filesystem::create_directory(files.tls_dir, ignored);
  const std::map<std::string, const char*> variables = {
      {"/ca.crt", "DRIVER_CA"}, {"/tls.crt", "DRIVER_CERT"}, {"/tls.key", "DRIVER_KEY"}};
  for (const auto& [name, variable] : variables) {
    std::filesystem::create_symlink(std::getenv(variable), files.tls_dir + name, ignored);
  }
  return Credentials::Load(files).value();
}

std::optional<Error> Play(const std::vector<std::string>& words, Commands& commands) {
  std::map<std::string, int64_t> options;
  for (size_t i = 5; i < words.size(); ++i) {
    const std::pair<std::string, std::string> option = absl::StrSplit(words[i], '=');
    options[option.first] = std::atoll(option.second.c_str());
  }
  ClientOptions client_options;
  client_options.bootstrap = ParseBootstrap(words.at(2)).value();
  client_options.direct = options.count("direct") > 0;
  if (options.count("tls") > 0) client_options.credentials = LoadTlsFiles();
  const QuorumClient client(client_options);
  const Run run{client, words.at(3), words.at(4), options, commands};
  const std::string& role = words[1];
  if (role == "member") return PlayMember(run);
  if (role == "produce") return PlayProducer(run);
  if (role == "tail" || role == "tail-many") return PlayTails(run, role == "tail-many");
  if (role == "consume") return PlayConsume(run);
  if (role == "table") return PlayTable(run);
  if (role == "keys") return PlayKeys(run);
  if (role == "kv") return PlayKV(run);
  if (role == "owners") return PlayOwners(run);
  return ClientError(google::rpc::INVALID_ARGUMENT, "there is no role " + role);
}

[[noreturn]] void Drive(const std::vector<std::string>& words) {
  Commands commands;
  const bool reads_in_order = words.at(1) == "keys" || words[1] == "kv";
  if (!reads_in_order) std::thread([&commands] { commands.ReadAll(); }).detach();
  const std::optional<Error> error = Play(words, commands);
  if (!error.has_value()) {
    Print(stdout, "exit ok");
  } else if (error->reason == v1::ERROR_REASON_MEMBER_REPLACED) {
    Print(stdout, "exit replaced");
  } else {
    Print(stdout, "exit error ", error->ToString());
  }
  // The other thread may still wait for input.
  std::_Exit(0);
}

}  // namespace
}  // namespace quorum::client

int main(int argc, char** argv) { quorum::client::Drive({argv, argv + argc}); }
