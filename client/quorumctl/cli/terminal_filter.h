// TerminalFilter: while it exists, a stream escapes control characters, bidirectional formatting
// characters and invalid UTF-8. Stored bytes could otherwise command a terminal, or reorder what it
// shows. Line feeds and tabs pass.
//
// The filter has no buffer, so one write must hold whole characters.
//
// Thread: that of the stream.

#pragma once

#include <ostream>
#include <streambuf>

namespace quorum::client::quorumctl {

class TerminalFilter : public std::streambuf {
 public:
  enum class Content {
    kData,
    // Gets JSON's escapes, so its values do not change.
    kJson,
    // May have quorumctl's own colours, and may clear the screen.
    kReport,
  };

  TerminalFilter(std::ostream& stream, Content content)
      : stream_(stream), terminal_(stream.rdbuf(this)), content_(content) {}
  ~TerminalFilter() override { stream_.rdbuf(terminal_); }
  TerminalFilter(const TerminalFilter&) = delete;
  TerminalFilter& operator=(const TerminalFilter&) = delete;

 protected:
  std::streamsize xsputn(const char* bytes, std::streamsize count) override;
  int_type overflow(int_type byte) override;
  int sync() override { return terminal_->pubsync(); }

 private:
  std::ostream& stream_;
  std::streambuf* const terminal_;
  const Content content_;
};

}  // namespace quorum::client::quorumctl
