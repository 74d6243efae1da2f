// Writes the entries of service/access into the messages of AdminService.
//
// Thread: pure functions.

#pragma once

#include "quorum/v1/admin.pb.h"
#include "service/access/entries.h"

namespace quorum::transport {

void EncodeAccessEntry(const access::AclEntry& grant, v1::AccessGrant* message);
// Leaves the digest out.
void EncodeAccessEntry(const access::Token& token, v1::StaticToken* message);
void EncodeAccessEntry(const access::Quota& quota, v1::PrincipalQuota* message);
void EncodeAccessEntry(const access::TopicQuota& quota, v1::TopicQuota* message);

}  // namespace quorum::transport
