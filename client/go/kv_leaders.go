package quorum

// Hints of the leaders of keys (docs/internals/clients.md, "Calling a key's leader"). A call that
// reaches a follower costs the nodes about twice as much. Any node forwards a call, so a hint may
// be wrong or missing.

import (
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// Both lie between two descriptions of a topic, so that rare calls cause no others.
	callsPerDescription = 100
	descriptionInterval = time.Second
	// The wait after a failed description, and the time for which a node loses its hints.
	hintPause = 10 * time.Second
	// A call must leave a failed leader before the others replace it. The node gets only half of this
	// time, so that its answer arrives even if it is slow or far.
	hintedWait = 700 * time.Millisecond
)

// keyLeaders has the last description of a topic.
type keyLeaders struct {
	mutex  sync.Mutex
	placed partitioner
	// Empty unless the last description has succeeded.
	byPartition map[uint32]int32

	calls      int
	describing bool
	notBefore  time.Time
}

// leaderHint counts a call of a key, and never waits. It returns 0 if no leader is known.
func (kv *KV) leaderHint(key []byte) int32 {
	stored, found := kv.client.keyLeaders.Load(kv.topic)
	if !found {
		stored, _ = kv.client.keyLeaders.LoadOrStore(kv.topic, &keyLeaders{})
	}
	l := stored.(*keyLeaders)
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.calls++
	if l.calls >= callsPerDescription && !l.describing && !time.Now().Before(l.notBefore) {
		l.calls, l.describing = 0, true
		kv.client.spawn(func() { l.describe(kv.client, kv.topic) })
	}
	switch {
	case kv.options.Partition != nil:
		return l.byPartition[*kv.options.Partition]
	case l.placed.partitions == 0:
		return 0
	}
	return l.byPartition[l.placed.partitionOf(key)]
}

// describe reports no failure, because the calls work without it.
func (l *keyLeaders) describe(c *Client, topic string) {
	answer, failure, _ := invokeOnce(c.life, c, &routeOptions{}, attemptTimeout,
		c.admin.DescribeTopic, &pb.DescribeTopicRequest{Name: topic, ClusterId: c.clusterID})
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.describing, l.byPartition = false, map[uint32]int32{}
	if failure != nil || answer.Topic == nil {
		l.notBefore = time.Now().Add(hintPause)
		return
	}
	l.placed, l.notBefore = partitionerOf(answer.Topic), time.Now().Add(descriptionInterval)
	for _, partition := range answer.Topic.Partitions {
		l.byPartition[partition.GetPartition()] = partition.GetLeaderId()
	}
}

// attemptTimes returns the request's timeout and the client's wait for the next attempt of a
// repeatable call.
func (p *pool) attemptTimes(hint int32, usual time.Duration) (*durationpb.Duration, time.Duration) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.findHinted(hint) != nil {
		return durationpb.New(hintedWait / 2), hintedWait
	}
	return durationpb.New(usual), usual + answerGrace
}

// findHinted returns the link of a hint, or nil if the call should go as if it had none. The caller
// holds the pool's mutex.
func (p *pool) findHinted(node int32) *link {
	if node == 0 || time.Now().Before(p.unhintedUntil[node]) {
		return nil
	}
	return p.find(func(l *link) bool { return l.node == node && p.isPrompt(l) })
}
