// Session: the common parts of all verbs of quorumctl: the client, the streams, and the way to
// report failures.
//
// Data goes to `out`; failures, hints and progress go to `err`. The functions of Session escape
// their texts (messages.h), so a caller may pass names as they are.
//
// Thread: the main thread. The callback for progress runs on the client's thread.

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <istream>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/text/byte_source.h"
#include "base/time.h"
#include "client/admin.h"
#include "client/client_options.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/error.h"
#include "client/quorum_client.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/roles.h"

namespace quorum::client::quorumctl {

// The streams of the process.
struct Streams {
  std::istream& in;
  std::ostream& out;
  std::ostream& err;
  // Progress is shown only on a terminal.
  bool err_is_terminal = false;
  bool in_is_terminal = false;
  // True if colour may mark problems; see messages.h.
  bool out_has_colour = false;
  bool err_has_colour = false;
  // The number of lines of the terminal that `out` writes to; 0 if it is not a terminal.
  size_t out_rows = 0;
  // True if a person has typed the command at a prompt, and false in a script.
  bool typed = false;
  // Replaces `in` in the real program, because a wait for a stream cannot be ended. May be null.
  text::ByteSource* in_source = nullptr;
  bool out_is_terminal = false;
  // The file that `out` writes to; -1 if there is none.
  int out_descriptor = -1;
};

// How often a verb that waits for more output calls Session::FlushToReader.
inline constexpr Duration kReaderLook = std::chrono::milliseconds(200);

struct Session {
  QuorumClient& client;
  Admin admin;
  Streams& streams;
  Duration timeout;
  bool json = false;
  // Bare values, without titles or other columns.
  bool raw = false;
  // How long --wait may take; empty if the user gave no timeout.
  std::optional<Duration> wait_limit = {};
  // The form of keys and values if `json` is set.
  JsonBytes json_bytes = JsonBytes::kBase64;
  // Those of `client`.
  ClientOptions options = {};
  Need need = {};
  // Such as "topic create".
  std::string verb = {};
  // The options of the command line that choose the cluster and the credentials, each after a
  // space.
  std::string connection = {};
  // The verb sets this if the same command with --stale-ok would need no leader.
  bool offers_stale_ok = false;

  // MessageLine, with `connection` in a suggested command, so that it reaches the same cluster.
  std::string Message(const std::string& text) const;

  // The options for a client that calls only this address, with the same credentials.
  ClientOptions OptionsFor(const std::string& address) const;

  // Reads a file, or standard input for "-". An error begins with the name of the input.
  template <typename T>
  absl::StatusOr<T> ReadInput(const std::string& path,
                              absl::StatusOr<T> (*read)(text::ByteSource&)) const {
    absl::StatusOr<T> value;
    const absl::Status status =
        UseInput(path, [&](text::ByteSource& source) { return (value = read(source)).status(); });
    if (!status.ok()) return status;
    return value;
  }
  absl::Status UseInput(const std::string& path,
                        const std::function<absl::Status(text::ByteSource&)>& use) const;

  // The options for a call: the timeout, and progress if `err` is a terminal.
  CallOptions Call() const;

  // Flushes `out`, and returns false if it has failed. A pipe whose reader has left raises SIGPIPE
  // as the next write would, so call this only if more output is due.
  bool FlushToReader() const;

  // Erases the progress line.
  void ClearProgress() const;
  // Draws a progress bar if `err` is a terminal.
  void ShowProgress(const std::string& what, uint64_t done, uint64_t total) const;
  // The same without a bar, for work of unknown size.
  void ShowProgress(const std::string& what) const;
  // Writes the result of a verb: `object` with -o json, else `text` in a line.
  void Tell(const Json& object, const std::string& text) const;
  // The same as the last step of a verb. Returns kDone.
  ExitCode Done(const Json& object, const std::string& text) const;
  // Like Done, for tables and other complete lines that the caller has escaped.
  ExitCode Show(const Json& object, const std::string& lines) const;
  // Explains a failure that is not a failed call, and returns `code`.
  ExitCode Abort(ExitCode code, const std::string& what, const std::string& why,
                 const std::string& advice) const;
  // Explains a failure of a file or a read, with the caller's advice, and returns its exit code.
  ExitCode GiveUp(const std::string& what, const Error& error, const std::string& advice) const;

  // Writes the three lines of a failure: what happened, why, and what to do.
  void Explain(const std::string& what, const std::string& why, const std::string& advice) const;
  // The same for a failed call. After a denial or a failed handshake it gives its own advice. An
  // empty `why` is that of the error.
  void Explain(const std::string& what, const Error& error, const std::string& advice,
               const std::string& why = "") const;

  // Writes one line to `err`.
  void Note(const std::string& text) const;
  // Writes one line about input that is valid, but probably a mistake.
  void Warn(const std::string& warning) const;

  // Explains a failed call, and returns `code`. `what` names the attempt, and `look`
  // is the command that shows more. `advice` replaces the usual one unless it is empty.
  ExitCode Report(const std::string& what, const Error& error, ExitCode code,
                  const std::string& look, std::string advice = "") const;

  // Explains a failed call of this kind, and returns its exit code.
  ExitCode Fail(CallKind kind, const std::string& what, const Error& error,
                const std::string& look) const;
};

// One line with the reason, the message, the leader if one is named, and the number of attempts.
std::string WhyLine(const Error& error);

// The advice for a read that has found no leader. `look` is the command that shows more.
std::string StaleOkAdvice(const std::string& look);

// The advice after a failed call. `look` is the command that shows more. The advice names only
// options that `verb` has.
std::string Advice(const Error& error, ExitCode code, const std::string& look,
                   const std::string& verb = "");

}  // namespace quorum::client::quorumctl
