// Coordinator: decides which member of a group owns which partition of one topic.
//
// Safety does not depend on it, but on the log of each partition, where a grant is a record that
// binds a producer name to the new owner, and so fences the previous one. So the state is in
// memory, and a new coordinator rebuilds it from the grants that rejoining members report (claims).
//
// A coordinator lives for one leadership of partition 0: one node, one epoch. It has no thread,
// clock or socket. Step changes its state and returns the I/O to do (effects) to the caller.
//
// Thread: one at a time.

#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/time.h"
#include "service/lead/effects.h"
#include "service/lead/events.h"
#include "service/lead/group.h"
#include "service/lead/group_state.h"
#include "service/lead/owners.h"
#include "service/lead/values.h"

namespace quorum::lead {

class Coordinator {
 public:
  // This node has led partition 0 in the present epoch since `leads_since` or longer. A granted
  // partition that nobody claims is free one session timeout after that moment. So keep the
  // coordinator for the whole epoch, also without members: it is small then, and needs no timer.
  Coordinator(uint32_t partition_count, const Settings& settings, MonoTime leads_since);

  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  // `now` never goes back.
  [[nodiscard]] Effects Step(const Event& event, MonoTime now);

  // When TimePassed is due, or kNever. Each step may change it.
  MonoTime wake_at() const;

  // Walks all partitions. A group that is not known has no members.
  Owners Describe(const std::string& group) const;
  // Changes whenever Describe(group) does, and sometimes without that.
  uint64_t VersionOf(const std::string& group) const;
  // The same for all groups, and for Count.
  uint64_t version() const { return topic_.version; }
  GroupCounts Count() const;

 private:
  // Each passes its event to the groups that it concerns.
  void On(const Join& join);
  // The other events of a stream.
  template <typename OfStream>
  void On(const OfStream& event);
  void On(const RoundEnded& ended);
  void On(const BindingsReported& reported);
  void On(const TimePassed&) {}
  void On(const SettingsChanged& changed);
  // Returns null if there is no such group.
  Group* Touch(const std::string& name);
  bool MakeRoom();

  uint32_t partition_count_;
  const MonoTime leads_since_;
  TopicState topic_;
  std::map<std::string, Group> groups_;
  // The groups that the present step must finish.
  std::map<std::string, Group*> touched_;
};

}  // namespace quorum::lead
