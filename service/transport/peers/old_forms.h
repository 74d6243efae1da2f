// Wire compatibility with version 0.1.0. Some peer requests have several variants, which their
// `oneof subject` tells apart. Version 0.1.0 infers the variant from which fields are empty (the
// old form). Only this file knows the old fields.
//
// A sender does not know the version of its peer, so it sends both forms. A receiver reads the old
// form only if the message names no subject.
//
// Two messages need nothing from a sender. A Vote with `start_question` (the incarnation check of a
// new process) has no entries, which is its old form. A Fetch or FetchSnapshot with `reading_node`
// looks like an anonymous read to 0.1.0.
//
// Thread: pure functions.

#pragma once

#include <vector>

#include "quorum/v1/node.pb.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"

namespace quorum::transport {

// For a sender.
v1::ReportPlansRequest WithOldForm(v1::ReportPlansRequest message);
v1::RegisterBrokerRequest WithOldForm(v1::RegisterBrokerRequest message);

// For a receiver. Each result has a subject. An old report may map to several variants.
std::vector<v1::ReportPlansRequest> WithSubjects(const v1::ReportPlansRequest& message);
v1::RegisterBrokerRequest WithSubject(v1::RegisterBrokerRequest message);
bool IsOldStartQuestion(const v1::VoteRequest& message);

}  // namespace quorum::transport
