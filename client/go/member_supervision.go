package quorum

// The goroutine of a shard, and the handling of a function that fails or hangs.

import (
	"context"
	"time"
)

const (
	restartBackoffFirst = 100 * time.Millisecond
	restartBackoffMax   = 10 * time.Second
	// A partition that has not failed for so long begins with the first pause again.
	restartBackoffReset = time.Minute
)

// restartBackoff is the pause after the last failure of a partition.
type restartBackoff struct {
	pause time.Duration
	until time.Time
}

// supervise is the goroutine of a shard.
func (m *member) supervise(shard *Shard, needs start) {
	// The error stays if the function calls runtime.Goexit, as testing.T.Fatal does.
	err := errGoexit
	defer func() {
		if err != nil {
			shard.end(err)
			m.events.post(func() { m.onFailure(shard.Partition(), err) })
		}
		<-shard.life.Done()
		if refusal := shard.refusal(); refusal != nil {
			m.events.post(func() { m.onRefusal(shard.Partition(), refusal) })
		}
		shard.writer.buffer.logUnheard()
		close(shard.done)
		m.events.post(func() { m.finished = append(m.finished, shard) })
	}()
	err = shard.run(needs, func(ctx context.Context, shard *Shard) error {
		running, returned := context.WithCancel(context.Background())
		defer returned()
		defer context.AfterFunc(ctx, func() {
			if sleep(running, shard.timeout) {
				m.alert(shard.Partition(), "quorum: a shard hangs", ErrHung)
				m.events.post(func() { m.onHang(shard.Partition()) })
			}
		})()
		return m.work(ctx, shard)
	})
}

// alert may be called by any goroutine.
func (m *member) alert(partition uint32, message string, err error) {
	m.client.logger().Error(message, "topic", m.topic, "partition", partition, "error", err)
	if m.options.OnError != nil {
		m.options.OnError(partition, err)
	}
}

func (m *member) onFailure(partition uint32, err error) {
	if !m.options.RestartOnError {
		m.leave(err)
		return
	}
	m.delayRestart(partition)
	m.alert(partition, "quorum: a shard has failed, and will restart", err)
}

// onRefusal never ends the member, because programs may rely on the next grant.
func (m *member) onRefusal(partition uint32, err error) {
	m.delayRestart(partition)
	m.alert(partition, "quorum: a refused append has ended a shard, which will restart", err)
}

func (m *member) delayRestart(partition uint32) {
	last, now := m.restartBackoffs[partition], time.Now()
	pause := min(2*last.pause, restartBackoffMax)
	if now.Sub(last.until) > restartBackoffReset {
		pause = restartBackoffFirst
	}
	m.restartBackoffs[partition] = restartBackoff{pause, now.Add(pause)}
}

// onHang releases the partition without waiting for its function. That allows no second call here,
// because a member that leaves starts no function, and its successor waits for all of them.
func (m *member) onHang(partition uint32) {
	if !m.options.LeaveOnHang {
		return
	}
	m.hung = true
	m.leave(nil)
	if s := m.slots[partition]; s != nil && s.shard != nil {
		s.shard.lose(ErrLost)
		m.finished = append(m.finished, s.shard)
	}
}
