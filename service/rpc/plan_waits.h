// Each reason why a partition reassignment (a "plan") is blocked, with its name in DescribeQuorum
// and in /metrics. The "catalog" is the cluster metadata; raft::PlanWait explains each reason.
#pragma once

#include <array>
#include <utility>

#include "service/raft/voter_plan.h"

namespace quorum {

inline constexpr std::array<std::pair<raft::PlanWait::Kind, const char*>, 9> kPlanWaits = {{
    {raft::PlanWait::Kind::kLeaderIsNew, "leader_is_new"},
    {raft::PlanWait::Kind::kCatalogBehind, "catalog_behind"},
    {raft::PlanWait::Kind::kChangeUncommitted, "change_uncommitted"},
    {raft::PlanWait::Kind::kCatchingUp, "catching_up"},
    {raft::PlanWait::Kind::kUnreachable, "unreachable"},
    {raft::PlanWait::Kind::kUnfit, "unfit"},
    {raft::PlanWait::Kind::kNoSpareMajority, "no_spare_majority"},
    {raft::PlanWait::Kind::kHandingOver, "handing_over"},
    {raft::PlanWait::Kind::kStuck, "stuck"},
}};

}  // namespace quorum
