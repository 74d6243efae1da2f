// Rights says what a caller needs for one method. It is a column of the table in methods.cc:
//
//   Needs(Right::kWrite).On("topic").RaisedBy("producer.producer_id", Right::kFence)
//
// A path names a field of the request, with dots between the levels. A list of paths has spaces
// between them.
//
// Thread: plain values.

#pragma once

namespace quorum::transport {

enum class Right {
  kNothing,
  kAnyGrant,
  // Any role on the topic, or `observe`.
  kDescribe,
  // The roles of the same names (service/access/role.h).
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
    // The caller needs the right on each name. Otherwise the whole request is refused.
    kAll,
    // The same, but the name may be empty.
    kOptional,
    // The request and the response have a list `topics`, and each entry has its own outcome.
    kEntries,
    // Each name begins a part of a stream with an outcome of its own, which may come days later.
    // The handler asks Caller::JudgeTopic for it, at its start and from then on.
    kParts,
  };

  template <typename Value>
  constexpr Rights With(Value Rights::*member, Value value) const {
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
  constexpr Rights Exempting(const char* paths) const { return With(&Rights::exempt, paths); }
  constexpr Rights SentBy(const char* path) const { return With(&Rights::sender, path); }
  constexpr Rights Unaudited() const { return With(&Rights::audited, false); }
  constexpr Rights Free() const { return With(&Rights::metered, false); }
  constexpr Rights FreeOfRates() const { return With(&Rights::rated, false); }
  constexpr Rights OnlyAtTheStart() const { return With(&Rights::checked_again, false); }
  constexpr Rights ChangingAccess() const { return With(&Rights::changes_access, true); }

  Right right = Right::kNode;
  // The fields that name topics.
  const char* topics = "";
  Naming naming = Naming::kAll;
  // A request needs `raised` instead of `right` if this field is true, is a text that is not empty,
  // or is the id of a named producer.
  const char* raised_by = "";
  Right raised = Right::kNode;
  // The fields with `topic`, `name` or `token` in their names that need no check. Only a test reads
  // the list, so that nobody adds such a field without a decision.
  const char* exempt = "";
  // The field with the id of the node that sends the request, which must fit its certificate. A
  // request with `forwarded_by` or `envelope` needs no entry.
  const char* sender = "";
  // A call that needs `fence`, `manage`, `operate` or `admin` gets an audit line.
  bool audited = true;
  // The call counts towards the quota of its principal.
  bool metered = true;
  // The bytes of a metered call count too, and not only the open call.
  bool rated = true;
  // An open stream ends when its caller loses the right.
  bool checked_again = true;
  // The call needs TLS, is refused under --access=audit too, and its audit line lists its changes.
  bool changes_access = false;
};

constexpr Rights Needs(Right right) { return Rights{right}; }

}  // namespace quorum::transport
