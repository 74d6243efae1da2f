// Rights says how one RPC method is authorized, audited and charged to quotas. It is a column of
// the table in methods.cc:
//
//   Needs(Right::kWrite).On("topic").RaisedBy("producer.producer_id", Right::kFence)
//
// Here the caller needs `write` on the topic in the field `topic`, but `fence` if the request is
// from a named producer (like a transactional id in Kafka: it fences earlier instances). A path
// names a field of the request, with dots between the levels. A list of paths has spaces between
// them.
//
// Thread: plain values.

#pragma once

namespace quorum {

enum class Right {
  kNothing,
  kAnyGrant,
  // Any role on the topic, or `observe`.
  kDescribe,
  // The roles of the same names (base/access/role.h).
  kRead,
  kWrite,
  kFence,
  kManage,
  kObserve,
  kOperate,
  kAdmin,
  // The caller is a node. No ACL entry gives this right.
  kNode,
};

struct Rights {
  enum class Naming {
    // The caller needs the right on each topic that the request names. Otherwise the whole request
    // is refused.
    kAll,
    // The same, but the name may be empty.
    kOptional,
    // The request and the response have a list `topics`, and each entry has its own outcome.
    kEntries,
    // One long-lived stream has subscriptions to many topics, and each fails on its own. The
    // handler calls Caller::AuthorizeTopic when a subscription starts, and again while it runs.
    kParts,
  };

  template <typename Value>
  constexpr Rights With(Value Rights::* member, Value value) const {
    Rights rights = *this;
    rights.*member = value;
    return rights;
  }
  constexpr Rights On(const char* paths, Naming how = Naming::kAll) const {
    Rights rights = With(&Rights::topics, paths);
    rights.naming = how;
    return rights;
  }
  constexpr Rights OnEntries(const char* path) const { return On(path, Naming::kEntries); }
  constexpr Rights RaisedBy(const char* path, Right to) const {
    return With(&Rights::raised_by, path).With(&Rights::raised, to);
  }
  constexpr Rights ReadingBy(const char* paths) const { return With(&Rights::read_by, paths); }
  constexpr Rights ForKeys(const char* paths, const char* of_conditions = "") const {
    return With(&Rights::keys, paths).With(&Rights::condition_keys, of_conditions);
  }
  constexpr Rights Exempting(const char* paths) const { return With(&Rights::exempt, paths); }
  constexpr Rights SentBy(const char* path) const { return With(&Rights::sender, path); }
  constexpr Rights Unaudited() const { return With(&Rights::audited, false); }
  constexpr Rights Unmetered() const { return With(&Rights::metered, false); }
  constexpr Rights NoRateLimit() const { return With(&Rights::rate_limited, false); }
  constexpr Rights CheckedOnlyAtStart() const { return With(&Rights::checked_again, false); }
  constexpr Rights ChangingAccess() const { return With(&Rights::changes_access, true); }

  Right right = Right::kNode;
  // The fields that name topics.
  const char* topics = "";
  Naming naming = Naming::kAll;
  // A request needs `raised` instead of `right` if this field is true, is a text that is not empty,
  // or is the id of a named producer.
  const char* raised_by = "";
  Right raised = Right::kNode;
  // A request needs `read` too if one of these fields is present, because it then reveals values.
  const char* read_by = "";
  // The oneofs with the keys or the prefix of the request, which have a field for text and one for
  // bytes. An unset one stands for the empty key. Without the right on the whole topic, the caller
  // needs it on a prefix of each key. A method without keys ignores the ACL entries for a prefix.
  const char* keys = "";
  // If there are any, `read_by` asks for `read` on these keys instead. An unset one needs nothing.
  const char* condition_keys = "";
  // The fields with `topic`, `name` or `token` in their names that need no check. Only a test reads
  // the list, so that nobody adds such a field without a decision.
  const char* exempt = "";
  // The field with the id of the node that sends the request, which must match its certificate.
  // Need not be set if the request has the field `forwarded_by` or `envelope`.
  const char* sender = "";
  // A call that needs `fence`, `manage`, `operate` or `admin` gets an audit line.
  bool audited = true;
  // The call counts towards the quota of its principal.
  bool metered = true;
  // The byte-rate quotas apply to a metered call too, not only the limit on concurrent calls.
  bool rate_limited = true;
  // An open stream ends when its caller loses the right.
  bool checked_again = true;
  // The call changes access control: it needs TLS, is enforced even under --access=audit, and its
  // audit line lists its changes.
  bool changes_access = false;
};

constexpr Rights Needs(Right right) { return Rights{right}; }

}  // namespace quorum
