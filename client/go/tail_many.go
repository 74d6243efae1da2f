package quorum

import (
	"cmp"
	"context"
	"iter"
	"sync"
	"sync/atomic"
)

// PartitionEntry is an [Entry] with its partition.
type PartitionEntry struct {
	Topic     string
	Partition uint32
	Entry
}

// Tails is a set of up to 20,000 partitions that are read on one stream. Any goroutine may add and
// remove partitions, also inside the loop of [Tails.All].
type Tails struct {
	multiplexer *multiplexer
	looped      atomic.Bool
	// Only the goroutine of the loop uses these. The first is nil when the loop has ended.
	yield func(PartitionEntry, error) bool
	stop  context.CancelFunc

	mutex sync.Mutex
	feeds map[partitionName]*feed
}

// TailMany returns an empty set. It needs no Close, because only its loop makes calls.
func (c *Client) TailMany() *Tails {
	return &Tails{multiplexer: newMultiplexer(c), feeds: map[partitionName]*feed{}}
}

// Add reads a partition as [Client.Tail] does. If the set has the partition already, it starts
// again. With [TailOptions.UntilEnd], a failover may move the end up. The options may be nil.
func (t *Tails) Add(topic string, partition uint32, options *TailOptions) {
	o := orZero(options)
	f := &feed{at: partitionName{topic, partition}, cursor: newTailCursor(o.Start),
		untilEnd: o.UntilEnd, staleOK: o.StaleOK}
	f.to = &loop{options: o, fresh: o.Start == Start{}, yield: func(entry Entry, _ error) bool {
		return t.has(f) && t.give(PartitionEntry{topic, partition, entry}, nil)
	}}
	f.onEnd = func(failure *Error) { t.ended(f, failure) }
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.remove(f.at)
	t.feeds[f.at] = f
	// A topic that is not UTF-8 would fail the whole request, which has other partitions too.
	if failure := cmp.Or(o.check(), checkText("the topic", topic, nameBytesMax)); failure != nil {
		t.multiplexer.tasks.post(func() { t.ended(f, failure) })
	} else {
		t.multiplexer.add(f, 0)
	}
}

// Remove stops reading a partition. Called inside the loop, it lets no further entry of it through.
func (t *Tails) Remove(topic string, partition uint32) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	t.remove(partitionName{topic, partition})
}

func (t *Tails) remove(at partitionName) {
	if f := t.feeds[at]; f != nil {
		delete(t.feeds, at)
		t.multiplexer.remove(f)
	}
}

// All returns the records of all partitions, each partition's in order. A set has only one loop.
//
// An error with a topic in its entry has removed that partition, and the loop goes on. The loop
// ends when the last partition has failed or has reached its end. If the context ends, the last
// value is an error without a topic.
func (t *Tails) All(ctx context.Context) iter.Seq2[PartitionEntry, error] {
	return func(yield func(PartitionEntry, error) bool) {
		if t.looped.Swap(true) {
			yield(PartitionEntry{}, invalid("All was already called; create a new set"))
			return
		}
		ctx, release := t.multiplexer.client.bind(ctx)
		defer release()
		t.stop = release
		t.yield = func(entry PartitionEntry, err error) bool {
			if ctx.Err() != nil {
				yield(PartitionEntry{}, interrupted(ctx, nil).during("tail many"))
				return false
			}
			return yield(entry, err)
		}
		t.multiplexer.run(ctx)
		t.give(PartitionEntry{}, nil)
	}
}

func (t *Tails) has(f *feed) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.feeds[f.at] == f
}

// give returns false if the loop has ended.
func (t *Tails) give(entry PartitionEntry, err error) bool {
	if t.yield != nil && !t.yield(entry, err) {
		t.finish()
	}
	return t.yield != nil
}

func (t *Tails) finish() {
	t.yield = nil
	t.stop()
}

func (t *Tails) ended(f *feed, failure *Error) {
	t.mutex.Lock()
	wanted := t.feeds[f.at] == f
	if wanted {
		delete(t.feeds, f.at)
	}
	t.mutex.Unlock()
	if wanted && failure != nil {
		// The body of the loop may add the partition again.
		t.give(PartitionEntry{Topic: f.at.topic, Partition: f.at.index},
			failure.during("tail "+f.at.String()))
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if wanted && len(t.feeds) == 0 {
		t.finish()
	}
}
