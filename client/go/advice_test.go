package quorum

import (
	"strings"
	"testing"
)

func TestOnlyValidNamesGetACommand(t *testing.T) {
	expectEqual(t, repairAdvice("-g", partitionName{"--In_1.x", 2}),
		"; run: quorumctl seek --group=-g --repair -- --In_1.x:2")
	expectEqual(t, growthAdvice("-g", 3), "; run: quorumctl topic alter --partitions=3 --force -- -g")
	for _, name := range []string{
		"", ".", "..", "__metadata", "a;b", "a b", "a\n", "$HOME", "grüß", strings.Repeat("x", 250),
	} {
		expectEqual(t, creationAdvice(name, 1)+growthAdvice(name, 1)+
			repairAdvice(name, partitionName{"in", 0})+repairAdvice("g", partitionName{name, 0})+
			skipAdvice(name, partitionName{"in", 0}, 7, 3)+skipAdvice("g", partitionName{name, 0}, 7, 3), "")
	}
}
