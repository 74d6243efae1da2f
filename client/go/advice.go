package quorum

// The commands that errors suggest. Each is safe to paste into bash, also late or twice.

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const suggestedValueBytesMax = 1 << 10

var plainWord = regexp.MustCompile(`^[\w.:/@%+=,-]+$`)

// commandLine takes the options as they are, and quotes the operands if they need it.
func commandLine(verb, options string, operands ...string) string {
	words := make([]string, len(operands))
	for i, operand := range operands {
		if words[i] = operand; !plainWord.MatchString(operand) {
			words[i] = shellQuoted(operand)
		}
	}
	if slices.ContainsFunc(operands, func(o string) bool { return strings.HasPrefix(o, "-") }) {
		return fmt.Sprintf("quorumctl %s %s -- %s", verb, options, strings.Join(words, " "))
	}
	return fmt.Sprintf("quorumctl %s %s %s", verb, strings.Join(words, " "), options)
}

func shellQuoted(text string) string {
	unprintable := func(r rune) bool { return r < ' ' || r > '~' }
	if !strings.ContainsFunc(text, unprintable) {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	quoted := []byte("$'")
	for _, b := range []byte(text) {
		if unprintable(rune(b)) || b == '\\' || b == '\'' {
			quoted = fmt.Appendf(quoted, `\x%02x`, b)
		} else {
			quoted = append(quoted, b)
		}
	}
	return string(quoted) + "'"
}

const startAgainAdvice = `see docs/consume.md, "Start again"`

// positionAdvice suggests a write of a position, on the condition that the group still has the
// stored bytes.
func positionAdvice(
	purpose string, group partitionName, input string, position Position, stored []byte,
) string {
	if len(stored) == 0 || len(stored) > suggestedValueBytesMax || bytes.IndexByte(stored, 0) >= 0 {
		return startAgainAdvice
	}
	return purpose + ", run: " + commandLine("put", "--if-value="+shellQuoted(string(stored)),
		group.String(), input, string(formatPosition(position)))
}
