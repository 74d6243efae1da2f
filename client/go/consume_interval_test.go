package quorum

// ConsumeOptions.StoreInterval.

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// intervalTest begins when the member has handled the offsets 3 to 5, and stored nothing.
func intervalTest(t *testing.T, untilEnd bool, test func(*consuming)) {
	options := ConsumeOptions{StoreInterval: 4 * time.Second, UntilEnd: untilEnd}
	consumeTest(t, options, 2, func(c *consuming) {
		c.grant(positionAt(3))
		c.awaitTail()
		c.live(time.Second)
		c.bring(recordsAt(3, 3, 1))
		expectEqual(c.t, c.sizes()+c.stored(), "[1 2]")
		test(c)
	})
}

func TestAPositionIsStoredAtTheMultiplesOfTheInterval(t *testing.T) {
	intervalTest(t, false, func(c *consuming) {
		c.live(3*time.Second - 1)
		expectEqual(c.t, c.stored(), "")
		c.live(1)
		expectEqual(c.t, c.stored(), positionAt(6))
		c.live(5 * time.Second)
		expectEqual(c.t, c.stored(), "")
		// Behind a backlog, it is stored between two batches.
		c.bring(recordsAt(6, 20, 1))
		(<-c.handled).finish(nil)
		c.live(3 * time.Second)
		expectEqual(c.t, c.sizes(), "[8 8]")
		expectEqual(c.t, c.stored(), positionAt(18))
	})
}

func TestTheFirstPositionDoesNotWaitForTheInterval(t *testing.T) {
	consumeTest(t, ConsumeOptions{StoreInterval: time.Hour}, 2, func(c *consuming) {
		c.grant("")
		c.awaitTail()
		c.bring(progressAt(3, 1), recordsAt(3, 1, 1))
		expectEqual(c.t, c.sizes()+c.stored(), "[1]"+positionAt(3))
	})
}

func TestEveryEndButALossStoresTheNotedPosition(t *testing.T) {
	for name, end := range map[string]func(*consuming){
		"stop":   func(c *consuming) { c.cancel() },
		"revoke": func(c *consuming) { c.say(`revoke {partitions ` + holding + `}`) },
		"lost":   func(c *consuming) { c.say(`lost {partitions ` + holding + `}`) },
		"end":    func(c *consuming) { c.bring(progressAt(20, 1)) },
		"bad record": func(c *consuming) {
			c.bring(recordsAt(6, 1, 1))
			(<-c.handled).finish(io.EOF)
			expectSuffix(c.t, <-c.failures, "--skip=6 --topic-id=7 -- in:1")
		},
		"gone": func(c *consuming) {
			c.bring(trimmedAt(9))
			expectEqual(c.t, strings.Contains((<-c.failures).Error(), positionAt(6)+" is gone"), true)
		},
	} {
		intervalTest(t, name == "end", func(c *consuming) {
			end(c)
			want := positionAt(6)
			if synctest.Wait(); name == "lost" {
				want = ""
			}
			expectEqual(c.t, name+c.stored(), name+want)
			expectEqual(c.t, len(c.failures), 0)
		})
	}
}

func TestAFailedStoreSuggestsNoSkip(t *testing.T) {
	intervalTest(t, false, func(c *consuming) {
		c.verdict = func() error { return oversized }
		c.bring(recordsAt(6, 1, 1))
		(<-c.handled).finish(io.EOF)
		err := <-c.failures
		expectSuffix(c.t, err, "the handler failed on offset 6: EOF")
		expectEqual(c.t, strings.Contains(err.Error(), "cannot store the position"), true)
		expectEqual(c.t, c.stored(), positionAt(6))
	})
}
