// The verbs of quorumctl, in source files that are named after them. A verb makes its calls, writes
// its data and returns the exit code.
//
// Thread: the main thread.

#pragma once

#include "client/quorumctl/cli/command_line.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

ExitCode RunVerb(const TopicCreate& command, Session& session);
ExitCode RunVerb(const TopicDelete& command, Session& session);
ExitCode RunVerb(const TopicList& command, Session& session);
ExitCode RunVerb(const TopicDescribe& command, Session& session);
ExitCode RunVerb(const Append& command, Session& session);
ExitCode RunVerb(const Tail& command, Session& session);
ExitCode RunVerb(const Offsets& command, Session& session);
ExitCode RunVerb(const QuorumDescribe& command, Session& session);
ExitCode RunVerb(const QuorumAlter& command, Session& session);
ExitCode RunVerb(const ChangeVoter& command, Session& session);
ExitCode RunVerb(const NodeDrain& command, Session& session);
ExitCode RunVerb(const NodeRemove& command, Session& session);
ExitCode RunVerb(const ClusterDescribe& command, Session& session);
ExitCode RunVerb(const Elect& command, Session& session);
ExitCode RunVerb(const ElectAll& command, Session& session);
ExitCode RunVerb(const Status& command, Session& session);
ExitCode RunVerb(const Doctor& command, Session& session);
ExitCode RunVerb(const Bench& command, Session& session);
ExitCode RunVerb(const Console& command, Session& session);
ExitCode RunVerb(const TopicAlter& command, Session& session);
ExitCode RunVerb(const TopicTrim& command, Session& session);
ExitCode RunVerb(const ClusterUpgrade& command, Session& session);
ExitCode RunVerb(const ReplicaRefill& command, Session& session);
ExitCode RunVerb(const ReadRange& command, Session& session);
ExitCode RunVerb(const ShowTable& command, Session& session);
ExitCode RunVerb(const LeadCommand& command, Session& session);
ExitCode RunVerb(const ShowOwners& command, Session& session);
ExitCode RunVerb(const SnapshotUpload& command, Session& session);
ExitCode RunVerb(const SnapshotDownload& command, Session& session);
ExitCode RunVerb(const Backup& command, Session& session);
ExitCode RunVerb(const Verify& command, Session& session);
ExitCode RunVerb(const Restore& command, Session& session);
ExitCode RunVerb(const RecoverPlan& command, Session& session);
ExitCode RunVerb(const NodePrepareStop& command, Session& session);
ExitCode RunVerb(const ClusterResize& command, Session& session);
ExitCode RunVerb(const TopicApply& command, Session& session);
ExitCode RunVerb(const BackupInto& command, Session& session);
ExitCode RunVerb(const CertsIssue& command, Session& session);
ExitCode RunVerb(const CertsCheck& command, Session& session);
ExitCode RunVerb(const AccessChange& command, Session& session);
ExitCode RunVerb(const AccessList& command, Session& session);
ExitCode RunVerb(const AccessWhoami& command, Session& session);
ExitCode RunVerb(const AccessApply& command, Session& session);
ExitCode RunVerb(const TokenNew& command, Session& session);
ExitCode RunVerb(const TokenCreate& command, Session& session);
ExitCode RunVerb(const ContextVerb& command, Session& session);
ExitCode RunVerb(const Completion& command, Session& session);
ExitCode RunVerb(const Suggest& command, Session& session);

}  // namespace quorum::client::quorumctl
