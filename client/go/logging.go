package quorum

import (
	"cmp"
	"log/slog"
	"time"
)

const (
	// An election takes a few quick attempts, and deserves no warning.
	failuresBeforeWarning = 5
	warningInterval       = 10 * time.Second
	blockedWarning        = "quorum: a member is blocked, and keeps waiting"
)

func (c *Client) logger() *slog.Logger { return cmp.Or(c.ownLogger, slog.Default()) }

// logRetry reports an attempt that will be repeated, after so many earlier failures in a row.
func (c *Client) logRetry(failure *Error, failures int) {
	if failure.Reason == otherCluster {
		c.nodes.suspect(func(*link) bool { return true })
	}
	if c.onRetry != nil {
		c.onRetry(failure)
	}
	c.logger().Debug("quorum: retrying", "error", failure, "failures", failures+1)
	if failures+1 >= failuresBeforeWarning {
		c.warn("quorum: still retrying", failure)
	}
}

// warn drops the warnings that follow one closely, because an outage fails all calls of a client.
func (c *Client) warn(message string, err error) {
	c.mutex.Lock()
	due := time.Since(c.warnedAt) >= warningInterval
	if due {
		c.warnedAt = time.Now()
	}
	c.mutex.Unlock()
	if due {
		c.logger().Warn(message, "error", err)
	}
}

// logAsync logs for a caller that holds a mutex, because a handler may block or use the client.
func (c *Client) logAsync(log func()) { c.spawn(log) }
