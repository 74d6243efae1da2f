package quorumtest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/quorum-log/quorum/client/go/quorumtest"
)

func TestANodeLeavesNoDataBehind(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	t.Run("a user's test", func(t *testing.T) {
		client := quorumtest.Start(t).Connect(t)
		if err := client.CreateTopic(t.Context(), "orders", nil); err != nil {
			t.Fatal(err)
		}
		if files, _ := os.ReadDir(folder); len(files) == 0 {
			t.Error("the node has its data elsewhere")
		}
	})
	if files, _ := os.ReadDir(folder); len(files) > 0 {
		t.Errorf("got %v", files)
	}
}

func TestAFailedStartSaysWhy(t *testing.T) {
	_, err := quorumtest.Run(t.Context(), "--no-such-flag")
	if !strings.Contains(fmt.Sprint(err), "FATAL") {
		t.Errorf("got %v", err)
	}
	t.Setenv("QUORUMD", t.TempDir()+"/absent")
	if _, err := quorumtest.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "QUORUMD") {
		t.Errorf("got %v", err)
	}
}
