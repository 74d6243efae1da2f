package quorum

// ConsumeOptions.UntilEnd: the end of each partition, and the moment at which the call may return.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	endCheckFirst = 100 * time.Millisecond
	endCheckMax   = time.Second
	endQueriesMax = 16
	// The other partitions wait so long for a query, because its partition may have no leader.
	endQueryPatience = time.Second
)

// endQuery finds the end of one partition.
type endQuery struct {
	// Closed when the rest is set.
	done    chan struct{}
	end     Position
	failure *Error
}

// queryEnds returns when each query has its answer or is late. The late ones go on in the group.
func (k *consumer) queryEnds(ctx context.Context, group *sync.WaitGroup) {
	k.ends = make([]endQuery, k.firstCount)
	turns := make(chan struct{}, endQueriesMax)
	for index := range k.firstCount {
		query := &k.ends[index]
		query.done = make(chan struct{})
		turns <- struct{}{}
		group.Go(func() {
			defer close(query.done)
			endTurn := sync.OnceFunc(func() { <-turns })
			defer endTurn()
			defer time.AfterFunc(endQueryPatience, endTurn).Stop()
			query.end, query.failure = k.endOf(ctx, index, 0)
			if query.failure != nil && isOfWholeTopic(query.failure) {
				k.fail(k.describe(query.failure))
			}
		})
	}
	for range endQueriesMax {
		turns <- struct{}{}
	}
}

// awaitEnd returns neither an end nor a failure if the reading was stopped.
func (p *consumption) awaitEnd() (*Position, *Error) {
	query := &p.ends[p.at.index]
	select {
	case <-query.done:
	case <-p.reading.Done():
	}
	if !p.mayGoOn() {
		return nil, nil
	}
	return &query.end, query.failure
}

// setAside notes the failure of one partition, which must not starve the others.
func (k *consumer) setAside(shard *Shard, failure *Error) {
	if !k.setAsideFailure.CompareAndSwap(nil, failure) {
		k.logFailure(failure)
	}
	k.finished.Store(shard.Partition(), shard.Token())
}

// stopAtEnd asks the coordinator, because a member cannot tell whether further grants will come.
func (k *consumer) stopAtEnd(ctx context.Context) {
	for pause := endCheckFirst; sleep(ctx, pause); {
		if k.working.Load() > 0 {
			pause = endCheckFirst
			continue
		}
		owners, err := k.client.Owners(ctx, k.group, k.topic)
		switch failure, failed := errors.AsType[*Error](err); {
		case failed && isOfWholeTopic(failure):
			k.fail(failure)
		case ctx.Err() != nil, !failed && !k.isAtEnd(owners):
		case failed || len(owners.Unowned) > 0:
			k.stopIfAnEndIsMissing()
		default:
			k.stop()
		}
		pause = min(2*pause, endCheckMax)
	}
}

// stopIfAnEndIsMissing waits for no further grant once the call is certain to be incomplete. The
// outage that hides an end often leaves partitions of the group without a leader too.
func (k *consumer) stopIfAnEndIsMissing() {
	for index := range k.ends {
		select {
		case <-k.ends[index].done:
			if failure := k.ends[index].failure; failure != nil && time.Since(k.began) >= defaultTimeout {
				at := partitionName{k.topic, uint32(index)}
				k.setAsideFailure.CompareAndSwap(nil, k.describeAt(at, failure))
				k.stop()
			}
		default:
		}
	}
}

// isAtEnd is false while a partition may still come from another member, such as a killed one.
func (k *consumer) isAtEnd(owners Owners) bool {
	own := slices.IndexFunc(owners.Members, func(m Member) bool { return m.ID == k.options.Member })
	givesUp := func(m Member) bool { return (m.Disconnected || m.Leaving) && len(m.Shards) > 0 }
	if own < 0 || len(owners.Members[own].Standby) > 0 && !k.keepsStandbys.Load() ||
		slices.ContainsFunc(owners.Members, givesUp) {
		return false
	}
	for partition, token := range owners.Members[own].Shards {
		if finished, _ := k.finished.Load(partition); finished != token {
			return false
		}
	}
	return true
}
