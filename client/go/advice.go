package quorum

// The commands that errors suggest. Each is safe to paste into a shell, also late or twice.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var topicNameCharacters = regexp.MustCompile(`^[\w.-]{1,249}$`)

func isInvalidTopicName(name string) bool {
	return !topicNameCharacters.MatchString(name) || name == "." || name == ".." ||
		strings.HasPrefix(name, "__")
}

// suggest returns the end of a message, or nothing if one of the command's topics has an invalid
// name. Valid names need no quotes. The purpose may be empty.
func suggest(purpose, command string, topics ...string) string {
	if slices.ContainsFunc(topics, isInvalidTopicName) {
		return ""
	}
	if purpose != "" {
		purpose += ", "
	}
	return "; " + purpose + "run: quorumctl " + command
}

func creationAdvice(group string, partitions uint32) string {
	return suggest("to create a group", fmt.Sprintf("topic create --partitions=%d "+
		"--config=cleanup.policy=compact --config=segment.bytes=1MiB -- %s",
		partitions, group), group)
}

func growthAdvice(group string, partitions uint32) string {
	return suggest("",
		fmt.Sprintf("topic alter --partitions=%d --force -- %s", partitions, group), group)
}

func repairAdvice(group string, at partitionName) string {
	return suggest("", fmt.Sprintf("seek --group=%s --repair -- %s", group, at), group, at.topic)
}

func skipAdvice(group string, at partitionName, topicID uint64, offset int64) string {
	return suggest("to skip the record", fmt.Sprintf("seek --group=%s --skip=%d --topic-id=%d -- %s",
		group, offset, topicID, at), group, at.topic)
}
