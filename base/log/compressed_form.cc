#include "base/log/compressed_form.h"

#include <zstd.h>

#include <memory>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log/batch_fields.h"
#include "base/wire.h"

namespace quorum {
namespace {

// Higher levels save little more of JSON, and the leader compresses on the thread of its shard.
constexpr int kZstdLevel = 1;
constexpr char kZstdTag = kZstdField << 3 | static_cast<int>(wire::Type::kLengthDelimited);

ZSTD_CCtx* Compressor() {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  CHECK(context != nullptr);
  return context.get();
}

ZSTD_DCtx* Decompressor() {
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                                  ZSTD_freeDCtx);
  CHECK(context != nullptr);
  return context.get();
}

absl::Status BrokenFrame(absl::string_view why) {
  return absl::DataLossError(absl::StrCat("record batch: the compressed form ", why));
}

}  // namespace

bool IsCompressedForm(absl::string_view bytes) { return !bytes.empty() && bytes[0] == kZstdTag; }

std::optional<std::string> CompressedFormOf(absl::string_view plain) {
  const size_t most = plain.size() - plain.size() / 8;
  // Unlike a string, an array is not filled first, so most of its pages are never touched.
  const std::unique_ptr<char[]> frame(new char[most]);
  const size_t size =
      ZSTD_compressCCtx(Compressor(), frame.get(), most, plain.data(), plain.size(), kZstdLevel);
  if (ZSTD_isError(size) != 0) return std::nullopt;
  std::string form;
  wire::AddBytes(kZstdField, absl::string_view(frame.get(), size), &form);
  if (form.size() > most) return std::nullopt;
  // All replicas store this form, so a fault of the compressor would damage all copies at once.
  const absl::StatusOr<std::string> back = PlainFormOf(form);
  if (!back.ok() || *back != plain) return std::nullopt;
  return form;
}

absl::StatusOr<std::string> PlainFormOf(absl::string_view form) {
  wire::Reader reader(form);
  wire::Field field;
  wire::Field next;
  if (!IsCompressedForm(form) || !reader.Next(&field) || reader.Next(&next) || !reader.ok()) {
    return BrokenFrame("is not one field");
  }
  const absl::string_view frame = field.content;
  // The values for an error and for an unknown size lie above the bound too.
  const unsigned long long size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kUncompressedBytesMax) return BrokenFrame("declares no size, or over 32 MiB");
  if (ZSTD_findFrameCompressedSize(frame.data(), frame.size()) != frame.size()) {
    return BrokenFrame("is not one frame");
  }
  std::string plain(size, '\0');
  if (ZSTD_decompressDCtx(Decompressor(), plain.data(), size, frame.data(), frame.size()) != size) {
    return BrokenFrame("cannot be decompressed");
  }
  return plain;
}

}  // namespace quorum
