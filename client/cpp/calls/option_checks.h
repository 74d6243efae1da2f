// Validates options. They often come from a configuration file, so a bad one must not abort the
// process. Instead, an object that has one fails each call with the validation error, and sends
// nothing.
//
// Thread: pure functions.

#pragma once

#include <optional>

#include "client/error.h"

namespace quorum::client {

struct ClientOptions;
struct ConsumeOptions;
struct ConsumerOptions;
struct LeadOptions;
struct ProducerOptions;

// Each returns INVALID_ARGUMENT with the name of the first bad option; empty if there is none.
std::optional<Error> CheckOptions(const ClientOptions& options);
std::optional<Error> CheckOptions(const ConsumeOptions& options);
std::optional<Error> CheckOptions(const ConsumerOptions& options);
std::optional<Error> CheckOptions(const LeadOptions& options);
std::optional<Error> CheckOptions(const ProducerOptions& options);

}  // namespace quorum::client
