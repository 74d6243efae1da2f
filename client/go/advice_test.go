package quorum

import (
	"os/exec"
	"strings"
	"testing"
)

// WordsOfAdvice returns the arguments that bash gives to the quorumctl at the end of a message.
func WordsOfAdvice(t *testing.T, message string) []string {
	t.Helper()
	_, command, found := strings.Cut(message, "run: quorumctl ")
	if !found {
		t.Fatalf("no command in %s", message)
	}
	output := must(exec.Command("bash", "-c", `printf '%s\0' `+command).Output())
	return strings.Split(strings.TrimSuffix(string(output), "\x00"), "\x00")
}

func TestASuggestedCommandSurvivesTheShell(t *testing.T) {
	group := partitionName{"g", 1}
	for _, stored := range []string{`{"offset":"3"}`, "plain", `it's $HOME \n "!" *`, "a\tb\n",
		"\\'\xff\x01a", "grüß", "run: quorumctl x", strings.Repeat("x", 1024)} {
		advice := positionAdvice("to test", group, "in", Position{7, 4, 0}, []byte(stored))
		expectEqual(t, strings.Join(WordsOfAdvice(t, advice), "|"),
			`put|g:1|in|{"topicId":"7","offset":"4"}|--if-value=`+stored)
		unprintable := func(r rune) bool { return r < ' ' || r > '~' }
		expectEqual(t, strings.ContainsFunc(advice, unprintable), false)
	}
	for _, stored := range []string{"", "a\x00", strings.Repeat("x", 1025)} {
		expectEqual(t, positionAdvice("to test", group, "in", Position{}, []byte(stored)),
			`see docs/consume.md, "Start again"`)
	}
}

func TestANameNeverBecomesAnOptionOrACommand(t *testing.T) {
	expectEqual(t, positionAdvice("to test", partitionName{"g", 1}, "-in", Position{}, []byte("1")),
		`to test, run: quorumctl put --if-value='1' -- g:1 -in '{"offset":"0"}'`)
	expectEqual(t, commandLine("topic alter", "--force", "-g"), "quorumctl topic alter --force -- -g")
	expectEqual(t, commandLine("topic create", "--keys", "a;b"), "quorumctl topic create 'a;b' --keys")
}
