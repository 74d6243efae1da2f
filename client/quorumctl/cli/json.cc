#include "client/quorumctl/cli/json.h"

#include <google/protobuf/util/json_util.h>

#include <string>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/text/shown.h"

namespace quorum::client::quorumctl {

Json ToJson(const google::protobuf::Message& message) {
  std::string text;
  google::protobuf::util::JsonPrintOptions options;
  options.always_print_fields_with_no_presence = true;
  const auto status = google::protobuf::util::MessageToJsonString(message, &text, options);
  // An error detail of a type that is not linked into this program cannot be shown. The data is
  // then empty, and the line on standard error explains the failure.
  if (!status.ok()) return Json::object();
  Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  CHECK(!json.is_discarded()) << "protobuf wrote malformed JSON";
  return json;
}

Json Merged(Json first, const Json& second) {
  if (!second.is_null()) first.update(second);
  return first;
}

void AddBytes(const std::string& name, const std::string& bytes, JsonBytes form, Json* object) {
  if (form == JsonBytes::kText && text::IsUtf8(bytes)) {
    (*object)[name + "Text"] = bytes;
  } else {
    (*object)[name] = absl::Base64Escape(bytes);
  }
}

std::string Line(const Json& json) {
  // Replaces bytes that are not UTF-8 instead of failing.
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace quorum::client::quorumctl
