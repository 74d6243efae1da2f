#include "service/frontend/admin/access_codec.h"

#include <cstdint>

namespace quorum::transport {

void EncodeAccessEntry(const access::AclEntry& grant, v1::AccessGrant* message) {
  message->set_principal(grant.principal);
  message->set_role(static_cast<v1::AccessRole>(grant.role));
  message->set_topic(grant.topic);
}

void EncodeAccessEntry(const access::Token& token, v1::StaticToken* message) {
  message->set_name(token.name);
  if (!token.expires_ms.has_value()) return;
  message->mutable_expire_time()->set_seconds(*token.expires_ms / 1000);
  message->mutable_expire_time()->set_nanos(
      static_cast<int32_t>(*token.expires_ms % 1000 * 1'000'000));
}

void EncodeAccessEntry(const access::Quota& quota, v1::PrincipalQuota* message) {
  message->set_principal(quota.principal);
  if (quota.write_bytes_per_second.has_value()) {
    message->set_write_bytes_per_second(*quota.write_bytes_per_second);
  }
  if (quota.read_bytes_per_second.has_value()) {
    message->set_read_bytes_per_second(*quota.read_bytes_per_second);
  }
  if (quota.calls_max.has_value()) message->set_calls_max(*quota.calls_max);
}

void EncodeAccessEntry(const access::TopicQuota& quota, v1::TopicQuota* message) {
  message->set_topic(quota.topic);
  message->set_partitions_max(quota.partitions_max);
}

}  // namespace quorum::transport
