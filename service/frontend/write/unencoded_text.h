// UnencodedText finds records whose text was taken for base64 by mistake.
//
// In JSON, a field of bytes must be written in base64. A person who writes "test" there gets no
// error: the tool decodes it, and the server gets the three bytes b5 eb 2d. The server can
// recognize the mistake, because these bytes are no text, but their base64 form, "test", looks like
// a word.
//
// Real binary values look like that only by chance: one in 8 random values of three bytes, one in
// 200 of eight bytes, one in 100,000 of sixteen bytes.
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// True for bytes that are not UTF-8 and whose base64 looks like a word, a number or a name.
bool LooksUnencoded(absl::string_view bytes);

struct UnencodedText {
  // "records.key" or "records.value".
  std::string field;
  std::string bytes;
};

// Returns the first key or value that was probably not encoded. Returns nothing if there is none,
// or if another field shows that the caller does encode: that field is text of some length, or it
// is binary and does not look like a word. Long batches are not examined, because programs write
// them, and not people.
std::optional<UnencodedText> FindUnencodedText(
    const google::protobuf::RepeatedPtrField<v1::Record>& records);

// True if the caller is a tool that takes JSON. The caller can send the metadata
// "quorum-bytes: base64" to say that its bytes are meant.
bool WantsWarnings(const ServerCall& context);

// Returns a warning for an append with unencoded text. The append is not refused, because the bytes
// may be meant.
std::optional<std::string> WarnOfUnencodedText(
    const google::protobuf::RepeatedPtrField<v1::Record>& records);

}  // namespace quorum::frontend
