// The formats in which `quorumctl tail` writes a record: text for people, JSON for programs, or
// bare bytes.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/json.h"
#include "client/tail_event.h"

namespace quorum::client::quorumctl {

// One JSON object in a line. `quorumctl append --input=json` reads it.
std::string JsonLine(const PartitionName& partition, const TailRecord& record, JsonBytes form);

// The partition if the command reads a topic, offset, epoch and headers if wanted, key and value.
std::string TextLine(const Tail& command, const PartitionName& partition, const TailRecord& record);

// The titles of the columns of TextLine.
std::string TextTitle(const Tail& command);

// The value's bytes and a line feed. With a separator, the key and the separator come first. A
// record without a value looks like one with an empty value.
std::string RawLine(const Tail& command, const TailRecord& record);

}  // namespace quorum::client::quorumctl
