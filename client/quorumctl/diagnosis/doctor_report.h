// The output of `quorumctl doctor`.
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {

// A table of the nodes, the findings, and a last line with the verdict. Safe for a terminal.
std::string DoctorText(const Survey& survey, const std::vector<Finding>& findings, bool has_colour);

// {verdict, findings, cluster, nodes}. The details are those in the reports of the nodes.
Json DoctorJson(const Survey& survey, const std::vector<Finding>& findings, bool with_details);

// The support bundle: the same with the details, the partitions, and the version of this program.
Json BundleJson(const Survey& survey, const std::vector<Finding>& findings);

ExitCode DoctorExitCode(const std::vector<Finding>& findings);

}  // namespace quorum::client::quorumctl
