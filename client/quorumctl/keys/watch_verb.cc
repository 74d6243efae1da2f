#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/cpp/keys/key_stream.h"
#include "client/quorumctl/keys/folded_state.h"
#include "client/quorumctl/keys/key_command.h"

namespace quorum::client::quorumctl {
namespace {

void PrintEvents(const Session& session, const v1::WatchResponse& message) {
  int left = message.reset() + message.entries_size() + message.synced();
  const auto print = [&](const char* event, const v1::KeyEntry* entry) {
    Json json{{"event", event}};
    std::string line = event;
    if (entry != nullptr && session.json) {
      json = Merged(json, JsonOfEntry(*entry, session.json_bytes));
    } else if (entry != nullptr) {
      absl::StrAppend(&line, " ", text::Escaped(KeyOf(*entry)));
      if (!entry->deleted()) absl::StrAppend(&line, " ", text::Escaped(ValueOf(*entry)));
    }
    if (--left == 0) json["resumeToken"] = message.resume_token();
    session.streams.out << (session.json ? Line(json) : line + "\n");
  };
  if (message.reset()) print("reset", nullptr);
  for (const v1::KeyEntry& entry : message.entries()) {
    const char* removal = entry.expired() ? "expire" : "delete";
    print(entry.deleted() ? removal : "put", &entry);
  }
  if (message.synced()) print("synced", nullptr);
}

struct WatchKeys : KeyOrPrefixCommand {
  std::string resume_token;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Text("--resume-token", &resume_token, "Continue behind this resumeToken of -o json")
        .Utf8();
  }

  ExitCode Run(Session& session) override {
    v1::WatchRequest request;
    if (key.has_value() && by_prefix()) {
      request.set_binary_prefix(*key);
    } else if (key.has_value()) {
      request.set_binary_key(*key);
    }
    request.set_resume_token(resume_token);
    KeyStream watch(KeyCallsOf(session, target), request, {session.timeout, {}});
    FoldedState state;
    while (session.FlushToReader()) {
      auto next = watch.Next(kReaderLook);
      if (!next.has_value()) continue;
      if (!next->ok())
        return FailRead(session, "watch " + target.ToString(), next->error(), target);
      v1::WatchResponse& message = next->value().message;
      if (state.Pass(&message)) PrintEvents(session, message);
    }
    return ExitCode::kDone;
  }
};

const Verb<WatchKeys> kWatchKeys("watch", R"(Show keys, and then their changes.

Examples:
  quorumctl watch cfg web/color
  quorumctl watch cfg --prefix=web/
  quorumctl watch cfg -o json-text

Each line is an event:
  reset          forget all keys; the current ones follow. It may come again at any time
  put KEY VALUE
  delete KEY
  expire KEY     the key's TTL was over
  synced         the keys are current now; comes again after each reconnection

Watching:
  - Without KEY, all keys are watched.
  - The command reconnects by itself, and exits with code 4 if no node serves it for --timeout.
  - With -o json, the last line of each message has a resumeToken.
  - To wait for a key, pipe the output into grep -m 1 ^put. Like tail, the command dies of SIGPIPE
    when its reader has left, which is exit code 141 under pipefail.)");

}  // namespace
}  // namespace quorum::client::quorumctl
