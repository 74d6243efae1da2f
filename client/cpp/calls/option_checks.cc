#include "client/cpp/calls/option_checks.h"

#include <cstddef>
#include <initializer_list>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/client_options.h"
#include "client/consume.h"
#include "client/consumer.h"
#include "client/lead.h"
#include "client/producer.h"

namespace quorum::client {
namespace {

constexpr size_t kNameOptionBytesMax = 255;
constexpr size_t kAddressOptionBytesMax = 1 << 10;

struct OptionRule {
  bool holds;
  const char* text;
};

std::optional<Error> FirstBroken(const char* type, std::initializer_list<OptionRule> rules) {
  for (const OptionRule& rule : rules) {
    if (rule.holds) continue;
    return NotSentError(google::rpc::INVALID_ARGUMENT, absl::StrCat(type, "::", rule.text));
  }
  return std::nullopt;
}

bool IsPositive(std::optional<Duration> time) { return !time.has_value() || *time > Duration(0); }

}  // namespace

std::optional<Error> CheckOptions(const ClientOptions& options) {
  return FirstBroken(
      "ClientOptions",
      {
          {!options.bootstrap.empty(), "bootstrap needs at least one address"},
          {IsPositive(options.contact_time_max), "contact_time_max must be positive"},
          {IsPositive(options.attempt_timeout), "attempt_timeout must be positive"},
      });
}

std::optional<Error> CheckOptions(const ConsumeOptions& options) {
  const auto* time = std::get_if<TailFromTime>(&options.start);
  return FirstBroken(
      "ConsumeOptions",
      {
          {options.batch_records_max >= 1, "batch_records_max must be at least 1"},
          {!std::holds_alternative<Offset>(options.start),
           "start cannot be an offset, because each partition has offsets of its own"},
          {options.store_interval >= Duration(0), "store_interval must not be negative"},
          {time == nullptr || time->timestamp_ms >= 0, "start lies before 1970"},
          {options.batch_time_max.value_or(Duration(0)) >= Duration(0),
           "batch_time_max must not be negative"},
          {IsPositive(options.timeout), "timeout must be positive"},
      });
}

std::optional<Error> CheckOptions(const ConsumerOptions& options) {
  return FirstBroken("ConsumerOptions",
                     {{IsPositive(options.timeout), "timeout must be positive"}});
}

std::optional<Error> CheckOptions(const LeadOptions& options) {
  return FirstBroken(
      "LeadOptions",
      {
          {options.name.size() <= kNameOptionBytesMax, "name has more than 255 bytes"},
          {options.address.size() <= kAddressOptionBytesMax, "address has more than 1 KiB"},
          {IsPositive(options.timeout), "timeout must be positive"},
      });
}

std::optional<Error> CheckOptions(const ProducerOptions& options) {
  return FirstBroken(
      "ProducerOptions",
      {
          {options.name.size() <= kNameOptionBytesMax, "name has more than 255 bytes"},
          {text::IsUtf8(options.name), "name is not UTF-8"},
          {options.outstanding_max >= 1 && options.outstanding_max <= 5,
           "outstanding_max must be in [1, 5]"},
      });
}

}  // namespace quorum::client
