// Validates the requests of LeadService, which assigns partitions to the members of a group, and
// decodes the members' messages into events for the group coordinator.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "quorum/v1/lead.pb.h"
#include "service/lead/events.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// Returns `name`, or the default group name if it is empty.
std::string GroupNamed(const std::string& name);

// These do the checks that need no cluster metadata. `prefix` precedes the field names in errors.
std::optional<CallError> CheckGroup(const std::string& prefix, const std::string& topic,
                                    const std::string& name);
std::optional<CallError> CheckJoin(const v1::LeadRequest::Join& join);

// Returns a partition of the request whose index is `count` or higher.
std::optional<uint32_t> MissingPartitionIn(const v1::LeadRequest& request, uint32_t count);

// Returns the event for a message of a member, or the error that ends its stream. The message is a
// `join` that has passed CheckJoin, a `heartbeat`, `ready`, `release` or `leave`.
std::expected<lead::Event, CallError> DecodeLeadRequest(const v1::LeadRequest& request,
                                                        lead::StreamId stream);

}  // namespace quorum::frontend
